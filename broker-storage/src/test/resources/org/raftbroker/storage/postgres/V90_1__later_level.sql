-- A migration of a later feature level, for PostgresCatalogTest.

CREATE TABLE of_level_90 ();
