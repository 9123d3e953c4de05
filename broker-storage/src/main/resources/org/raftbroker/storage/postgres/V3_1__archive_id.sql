-- Ties the catalog to its keyspace. Counts now describe what is kept, not what was ever archived.

ALTER TABLE cluster ADD COLUMN archive_id text;
COMMENT ON COLUMN cluster.archive_id IS 'Also recorded in the Raft log and in the owner table of the Cassandra keyspace.';
COMMENT ON TABLE subjects IS 'Every subject that is not forgotten, as far as it is archived.';
COMMENT ON COLUMN subjects.archived_messages IS 'Archived messages from first_id on. Expired messages count until retention removes them.';
COMMENT ON COLUMN subjects.archived_bytes IS 'Their size with headers; estimated from the average if older messages were removed.';

-- Makes each shard rewrite its rows, and delete those of forgotten subjects.
UPDATE shards SET archived_index = -1;
