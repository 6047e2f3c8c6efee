-- A small configuration for schema.sql. Its service is the host "upstream" on port 8080.
-- /keyed admits the key alice-key, and /basic admits alice with the password wonderland.
INSERT INTO schema_meta VALUES
    ('schema_meta', 'core', '024_380_to_390', '{000_base,015_270_to_280,016_280_to_300,024_380_to_390}', '{}'),
    ('schema_meta', 'key-auth', '004_320_to_330', '{000_base_key_auth,004_320_to_330}', NULL);
INSERT INTO workspaces (id, name) VALUES ('00000000-0000-4000-8000-00000000d0d0', 'default');
INSERT INTO services (id, name, protocol, host, port, retries) VALUES ('00000000-0000-4000-8000-000000000001', 'app', 'http', 'upstream', 8080, 5);
INSERT INTO routes (id, name, service_id, protocols, paths, strip_path) VALUES
    ('00000000-0000-4000-8000-000000000011', 'keyed', '00000000-0000-4000-8000-000000000001', '{http,https}', '{/keyed}', true),
    ('00000000-0000-4000-8000-000000000012', 'basic', '00000000-0000-4000-8000-000000000001', '{http,https}', '{/basic}', true);
INSERT INTO plugins (id, name, route_id, protocols, cache_key, config) VALUES
    ('00000000-0000-4000-8000-000000000021', 'key-auth', '00000000-0000-4000-8000-000000000011', '{grpc,grpcs,http,https}', 'plugins:key-auth:11',
        '{"key_names": ["apikey"], "anonymous": null, "hide_credentials": false}'),
    ('00000000-0000-4000-8000-000000000022', 'basic-auth', '00000000-0000-4000-8000-000000000012', '{grpc,grpcs,http,https}', 'plugins:basic-auth:12',
        '{"anonymous": null, "hide_credentials": true}');
INSERT INTO consumers (id, username, custom_id) VALUES ('00000000-0000-4000-8000-00000000a11c', 'alice', '42');
INSERT INTO keyauth_credentials (id, consumer_id, key) VALUES ('00000000-0000-4000-8000-000000000031', '00000000-0000-4000-8000-00000000a11c', 'alice-key');
-- The SHA-1 of the password followed by the consumer's ID.
INSERT INTO basicauth_credentials (id, consumer_id, username, password) VALUES
    ('00000000-0000-4000-8000-000000000032', '00000000-0000-4000-8000-00000000a11c', 'alice', 'ad17bcf720b20986c8eef8ac164065aa9c7db67d');
INSERT INTO cluster_events VALUES ('00000000-0000-4000-8000-000000000041', 'invalidations', 'routes');
INSERT INTO ratelimiting_metrics VALUES ('alice', 'minute', 3);
