package org.raftbroker.storage;

import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;

/** A subject with its state and its own settings. The subject may be deleted. */
public record KnownSubject(Subject subject, SubjectState state, SubjectSettings settings) {}
