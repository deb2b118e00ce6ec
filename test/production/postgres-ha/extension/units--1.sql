CREATE TABLE units (id serial, name text);
GRANT SELECT ON units TO PUBLIC;
SELECT pg_extension_config_dump('units', '');
SELECT pg_extension_config_dump('units_id_seq', '');
