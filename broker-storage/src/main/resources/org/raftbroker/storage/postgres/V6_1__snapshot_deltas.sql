-- Lets a metadata snapshot save only what has changed.

ALTER TABLE snapshots ADD COLUMN base_id bigint NOT NULL DEFAULT 0, ADD COLUMN deltas integer NOT NULL DEFAULT 0, ADD COLUMN header bytea;
COMMENT ON COLUMN snapshots.base_id IS 'Identifies the scan that produced the pages. 0 if no delta can follow them.';
COMMENT ON COLUMN snapshots.deltas IS 'The number of rows in snapshot_deltas that belong to the snapshot.';
COMMENT ON COLUMN snapshots.header IS 'Replaces the first page, if not empty.';

CREATE TABLE snapshot_deltas (
  shard integer,
  modulus integer,
  base_id bigint,
  sequence integer,
  content bytea NOT NULL,
  PRIMARY KEY (shard, modulus, base_id, sequence)
);
COMMENT ON TABLE snapshot_deltas IS 'The changes since the pages of a snapshot were read, numbered from 0. They include the bodies of dead letters.';

-- Restricted users and recovery drills keep working, because they get the privileges that they have on the pages.
DO $$
DECLARE
  granted record;
BEGIN
  FOR granted IN
    SELECT grantee, privilege_type FROM pg_class, aclexplode(relacl) WHERE oid = 'snapshot_pages'::regclass
  LOOP
    EXECUTE format('GRANT %s ON snapshot_deltas TO %s', granted.privilege_type,
      CASE granted.grantee WHEN 0 THEN 'PUBLIC' ELSE granted.grantee::regrole::text END);
  END LOOP;
END $$;
