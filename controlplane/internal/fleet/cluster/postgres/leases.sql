-- One row per counter and window. shares maps a node's process to [used, taken, sequence, unused, time of the report].
-- Version 1 has no group_key and writes the first three values. Its function stays in place for older control planes.
CREATE TABLE IF NOT EXISTS sluice.cluster_leases (
    key        bytea PRIMARY KEY,
    shares     jsonb NOT NULL DEFAULT '{}',
    total      bigint NOT NULL DEFAULT 0,
    quota      bigint NOT NULL DEFAULT 0,
    denied     boolean NOT NULL DEFAULT false,
    window_end bigint NOT NULL,
    asked_at   timestamptz NOT NULL DEFAULT now()
) WITH (fillfactor = 70, vacuum_truncate = false);
ALTER TABLE sluice.cluster_leases ADD COLUMN IF NOT EXISTS group_key bytea;
CREATE INDEX cluster_leases_by_group ON sluice.cluster_leases (group_key) WHERE group_key IS NOT NULL;

-- The function of 0.5.0, whose control planes may share the database. grant.sql has the current one.
CREATE OR REPLACE FUNCTION sluice.cluster_lease_v2(
    holder text, seq bigint, keys bytea[], group_keys bytea[], ends bigint[], quotas bigint[], useds bigint[], owns bigint[], wants bigint[], waits bigint[]
) RETURNS TABLE (ordinal bigint, granted bigint, taken bigint, unused bigint) LANGUAGE plpgsql AS $lease$
DECLARE
    r record;
    clock bigint := extract(epoch FROM now());
    all_shares jsonb;
    share jsonb;
    siblings bigint;
    was_used bigint;
    was_taken bigint;
    was_seq bigint;
BEGIN
    -- Lock striping: 256 locks stand for all groups, because PostgreSQL's lock table is small.
    PERFORM pg_advisory_xact_lock(x'534c4302'::int, stripe)
    FROM (SELECT DISTINCT get_byte(g, 0) AS stripe FROM unnest(group_keys) g WHERE g IS NOT NULL ORDER BY 1) stripes;
    FOR r IN
        SELECT * FROM unnest(keys, group_keys, ends, quotas, useds, owns, wants, waits) WITH ORDINALITY AS u (key, group_key, window_end, quota, used, own, want, waiting, n)
        ORDER BY u.key, u.n
    LOOP
        ordinal := r.n;
        LOOP
            SELECT l.total, l.shares INTO taken, all_shares FROM sluice.cluster_leases l WHERE l.key = r.key FOR UPDATE;
            EXIT WHEN FOUND OR r.own + r.want = 0; -- a read needs no row
            INSERT INTO sluice.cluster_leases (key, window_end) VALUES (r.key, r.window_end) ON CONFLICT DO NOTHING;
        END LOOP;
        share := all_shares -> holder;
        IF share IS NULL AND (SELECT count(*) FROM jsonb_object_keys(all_shares)) >= 64 THEN
            -- Forget the processes that have been silent for a day. Their quota stays in the total.
            SELECT coalesce(jsonb_object_agg(s.key, s.value), '{}') INTO all_shares FROM jsonb_each(all_shares) s
            WHERE coalesce((s.value ->> 4)::bigint, clock) >= clock - 86400;
        END IF;
        SELECT coalesce(sum(l.total), 0) INTO siblings FROM sluice.cluster_leases l WHERE l.group_key = r.group_key AND l.key <> r.key;
        SELECT coalesce(sum((s.value ->> 3)::bigint), 0) INTO unused FROM (
            SELECT all_shares - holder AS shares
            UNION ALL SELECT l.shares FROM sluice.cluster_leases l WHERE siblings > 0 AND l.group_key = r.group_key AND l.key <> r.key
        ) counters, jsonb_each(counters.shares) s WHERE (s.value ->> 4)::bigint >= clock - 15;
        was_used := coalesce((share ->> 0)::bigint, 0);
        was_taken := coalesce((share ->> 1)::bigint, 0);
        was_seq := coalesce((share ->> 2)::bigint, 0);
        taken := coalesce(taken, 0) - was_taken;
        IF seq < was_seq THEN
            -- An overtaken request, such as one that a frozen control plane held, must not release anything.
            r.used := greatest(r.used, was_used);
            r.own := greatest(r.own, was_taken);
        ELSIF r.own = 0 THEN
            -- The node evicted its counter and restarts from zero; what it used stays counted.
            taken := taken + was_used;
        END IF;
        granted := greatest(0, least(r.want, r.quota - siblings - taken - r.own));
        taken := taken + r.own + granted;
        UPDATE sluice.cluster_leases l SET
            shares = all_shares || jsonb_build_object(holder, ARRAY[
                r.used, r.own + granted, greatest(seq, was_seq), r.own - r.used + greatest(0, granted - r.waiting), clock]),
            group_key = coalesce(r.group_key, l.group_key),
            total = taken, quota = r.quota, denied = l.denied OR granted < r.waiting, asked_at = now()
        WHERE l.key = r.key AND (share IS NOT NULL OR r.own + r.want > 0 OR l.group_key IS DISTINCT FROM coalesce(r.group_key, l.group_key));
        taken := taken + siblings;
        RETURN NEXT;
    END LOOP;
END
$lease$;
