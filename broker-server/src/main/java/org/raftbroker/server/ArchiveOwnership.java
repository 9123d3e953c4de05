package org.raftbroker.server;

import java.util.concurrent.TimeUnit;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.metadata.LegacyCluster;
import org.raftbroker.raft.archive.Ownership;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.cluster.MapEditor;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.cassandra.CassandraArchive;
import org.raftbroker.storage.cassandra.KeyspaceOwner;
import org.raftbroker.storage.cassandra.KeyspaceOwner.Claim;

/**
 * Records the same archive ID in the keyspace, then in the catalog, and finally in the cluster map.
 * Any node may safely repeat any step. The archive ID is the ID of the cluster that first claimed
 * the databases; a recovered cluster inherits it.
 */
record ArchiveOwnership(MapEditor editor, CassandraArchive archive, Catalog catalog)
    implements Ownership {
  private static final long CHANGE_SECONDS = 15;

  /** Returns the owner that the keyspace is expected to record. */
  static KeyspaceOwner expectedOwner(CurrentMap current) {
    ClusterMap map = current.map();
    int localCopies = Math.min(map.replicas(), map.members().size());
    if (!map.archiveId().isEmpty()) {
      return new KeyspaceOwner(map.archiveId(), Claim.RECORDED, localCopies);
    }
    boolean isFromEarlierRelease =
        current.isKnown() && LegacyCluster.UNCLAIMED_DATABASES.appliesTo(map.levels());
    return new KeyspaceOwner(
        map.id(), isFromEarlierRelease ? Claim.OPTIONAL : Claim.PENDING, localCopies);
  }

  @Override
  public String archiveId() {
    return editor.current().map().archiveId();
  }

  @Override
  public boolean isEnabledEverywhere() {
    return editor.current().isKnown()
        && editor.current().map().members().values().stream().allMatch(ClusterMember::hasArchive);
  }

  @Override
  public boolean claim(boolean isNew) {
    ClusterMap map = editor.current().map();
    if (!editor.current().isKnown() || map.id().isEmpty()) {
      return false;
    }
    if (LegacyCluster.UNCLAIMED_DATABASES.appliesAt(map.levels().target())) {
      ArchiveException.join(isNew ? archive.create() : archive.refresh());
    } else if (map.archiveId().isEmpty()) {
      record(claimDatabases(map.id(), isNew, map.levels().target()));
    }
    return true;
  }

  private String claimDatabases(String archiveId, boolean isNew, int level) {
    if (catalog.isClaimedBy(archiveId)) {
      ArchiveException.join(archive.requireOwner(archiveId));
      return archiveId;
    }
    // Check again, because another shard's leader may have claimed and opened the catalog in the
    // meantime.
    if (isNew && catalog.shard(0).isPresent() && !catalog.isClaimedBy(archiveId)) {
      throw new ArchiveException(
          "the catalog contains subjects from another cluster; set a different postgres.schema");
    }
    if (isNew) {
      ArchiveException.join(archive.create());
    }
    ArchiveException.join(archive.claim(archiveId, isNew, level));
    catalog.raiseLevel(level);
    catalog.claim(archiveId);
    return archiveId;
  }

  private void record(String archiveId) {
    ArchiveException.join(
        editor
            .change(map -> map.withArchiveId(archiveId))
            .orTimeout(CHANGE_SECONDS, TimeUnit.SECONDS)
            .exceptionally(failure -> {
              throw new ArchiveException(
                  "temporarily unable to record the archive ID in the cluster map", failure);
            }));
    ArchiveException.join(archive.refresh());
  }
}
