-- Lets a restore undo removals that are newer than its snapshot, and tell lost messages from expired ones.

ALTER TABLE subjects ADD COLUMN removed_id bigint, ADD COLUMN expiring_id bigint;
COMMENT ON COLUMN subjects.removed_id IS 'Cassandra has no message up to this ID. Null in rows from before feature level 4.';
COMMENT ON COLUMN subjects.expiring_id IS 'No message after this ID expires. Null in rows from before feature level 4.';
