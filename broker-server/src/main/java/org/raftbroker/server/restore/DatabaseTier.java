package org.raftbroker.server.restore;

import org.raftbroker.storage.Archive;
import org.raftbroker.storage.Catalog;

/** The two databases of the database tier. */
public record DatabaseTier(Catalog catalog, Archive archive) {}
