-- Flyway's own search path is session state, which a pooler in transaction mode does not preserve.
SET LOCAL search_path = "${flyway:defaultSchema}";
