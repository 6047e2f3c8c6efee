-- Both tables are unlogged: after a crash or a promotion they are empty, and members refill them.
-- An incompatible change needs new table names, so that rolling upgrades keep working.
CREATE UNLOGGED TABLE sluice.cluster_members (
    id      text PRIMARY KEY,
    member  jsonb NOT NULL,
    seen_at timestamptz NOT NULL
) WITH (vacuum_truncate = false);

-- One row per message and recipient. The recipient deletes what it reads, so commits out of id
-- order lose nothing.
CREATE UNLOGGED TABLE sluice.cluster_messages (
    recipient text,
    id        bigint GENERATED ALWAYS AS IDENTITY,
    payload   bytea NOT NULL,
    sent_at   timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (recipient, id)
) WITH (vacuum_truncate = false);
