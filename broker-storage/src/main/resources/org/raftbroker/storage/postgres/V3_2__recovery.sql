-- Lets the two databases alone restore a cluster.

ALTER TABLE shards ADD COLUMN heartbeat_at timestamptz;
COMMENT ON COLUMN shards.heartbeat_at IS 'When the shard last had a leader. A recovery does not take over from a running cluster.';
COMMENT ON COLUMN shards.incarnation IS '1, or the time of the last recovery in milliseconds since the Unix epoch.';
COMMENT ON COLUMN subjects.last_id IS 'Highest ID that was assigned, or that a recovery skips.';

CREATE TABLE snapshots (
  shard integer,
  modulus integer,
  taken_at_millis bigint NOT NULL,
  pages text[] NOT NULL,
  PRIMARY KEY (shard, modulus)
);
COMMENT ON TABLE snapshots IS 'The newest metadata snapshot per hash range: groups, cursors, dead letters, retention policies and the access policy.';

CREATE TABLE snapshot_pages (
  shard integer,
  modulus integer,
  sha256 text,
  content bytea NOT NULL,
  PRIMARY KEY (shard, modulus, sha256)
);
COMMENT ON TABLE snapshot_pages IS 'The contents of snapshots. They include the bodies of dead letters and the hashes of API keys.';

CREATE TABLE recoveries (
  time_millis bigint,
  skipped_ids bigint,
  PRIMARY KEY (time_millis, skipped_ids)
);
COMMENT ON TABLE recoveries IS 'The total of skipped IDs after each recovery, so that the next recovery does not reuse them.';

COMMENT ON COLUMN shards.archived_at IS 'The recovery point: all messages published up to this time are archived. Null if unknown.';
