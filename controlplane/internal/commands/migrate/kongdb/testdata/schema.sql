-- The tables of Kong 3.9 that the tests need, with the columns that its entities have.
CREATE TABLE schema_meta (key text, subsystem text, last_executed text, executed text[], pending text[], PRIMARY KEY (key, subsystem));
CREATE TABLE workspaces (id uuid PRIMARY KEY, name text UNIQUE, comment text, created_at timestamptz, meta jsonb, config jsonb);

-- The columns that most entities have.
CREATE TEMPORARY TABLE entity (
    id         uuid PRIMARY KEY DEFAULT md5(random()::text)::uuid,
    created_at timestamptz DEFAULT '2024-05-06 07:08:09+00',
    tags       text[],
    ws_id      uuid DEFAULT '00000000-0000-4000-8000-00000000d0d0'
);
CREATE TABLE services (
    LIKE entity INCLUDING ALL, updated_at timestamptz, name text, retries bigint, protocol text, host text, port bigint, path text,
    connect_timeout bigint, write_timeout bigint, read_timeout bigint, client_certificate_id uuid, tls_verify boolean,
    tls_verify_depth smallint, ca_certificates uuid[], enabled boolean DEFAULT true
);
CREATE TABLE routes (
    LIKE entity INCLUDING ALL, updated_at timestamptz, name text, service_id uuid REFERENCES services, protocols text[], methods text[],
    hosts text[], paths text[], snis text[], sources jsonb[], destinations jsonb[], headers jsonb, regex_priority bigint,
    strip_path boolean, preserve_host boolean, https_redirect_status_code integer, path_handling text DEFAULT 'v0',
    request_buffering boolean, response_buffering boolean, expression text, priority bigint
);
CREATE TABLE consumers (LIKE entity INCLUDING ALL, updated_at timestamptz, username text, custom_id text);
CREATE TABLE plugins (
    LIKE entity INCLUDING ALL, updated_at timestamptz, name text NOT NULL, instance_name text, config jsonb NOT NULL,
    enabled boolean NOT NULL DEFAULT true, protocols text[], cache_key text,
    service_id uuid REFERENCES services, route_id uuid REFERENCES routes, consumer_id uuid REFERENCES consumers ON DELETE CASCADE
);
CREATE TABLE upstreams (LIKE entity INCLUDING ALL, name text, algorithm text, hash_on text, hash_fallback text, slots integer, healthchecks jsonb);
CREATE TABLE targets (LIKE entity INCLUDING ALL, upstream_id uuid REFERENCES upstreams, target text, weight integer, cache_key text);
CREATE TABLE sm_vaults (LIKE entity INCLUDING ALL, prefix text, name text, description text, config jsonb);
CREATE TABLE ca_certificates (id uuid PRIMARY KEY, created_at timestamptz, cert text, cert_digest text, tags text[]);
CREATE TABLE acls (LIKE entity INCLUDING ALL, consumer_id uuid REFERENCES consumers ON DELETE CASCADE, "group" text, cache_key text);
CREATE TABLE keyauth_credentials (LIKE entity INCLUDING ALL, consumer_id uuid REFERENCES consumers ON DELETE CASCADE, key text UNIQUE, ttl timestamptz);
CREATE TABLE basicauth_credentials (LIKE entity INCLUDING ALL, consumer_id uuid REFERENCES consumers ON DELETE CASCADE, username text, password text);
CREATE TABLE oauth2_credentials (
    LIKE entity INCLUDING ALL, consumer_id uuid REFERENCES consumers ON DELETE CASCADE, name text, client_id text, client_secret text,
    redirect_uris text[], client_type text, hash_secret boolean
);
CREATE TABLE oauth2_tokens (
    LIKE entity INCLUDING ALL, credential_id uuid REFERENCES oauth2_credentials ON DELETE CASCADE, service_id uuid, access_token text,
    refresh_token text, token_type text, expires_in integer, authenticated_userid text, scope text, ttl timestamptz
);
ALTER TABLE oauth2_tokens DROP COLUMN tags;

-- Runtime state.
CREATE TABLE cluster_events (id uuid PRIMARY KEY, channel text, data text);
CREATE TABLE ratelimiting_metrics (identifier text, period text, value integer);
DROP TABLE entity;
