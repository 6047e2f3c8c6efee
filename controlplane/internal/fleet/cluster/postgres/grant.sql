-- The rule of lease.QuotaTable for a batch of requests. Groups and then rows are locked in order, so batches cannot deadlock.
-- A share's eighth value is 1 if it is foldable. settled_name is that of lease.SettledProcess.
-- Without sequential scans, a query plan that was cached while the table was empty stays fast.
CREATE OR REPLACE FUNCTION sluice.cluster_lease_v4(
    holder text, seq bigint, nodes bigint, keys bytea[], group_keys bytea[], ends bigint[], longs boolean[], quotas bigint[],
    useds bigint[], helds bigint[], wants bigint[], waits bigint[], recallables boolean[], maybe_counteds bigint[], foldables boolean[]
) RETURNS TABLE (ordinal bigint, granted bigint, taken bigint, unused bigint, ahead bigint, recalling boolean, changed boolean, recalled boolean)
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $lease$
DECLARE
    settled_name constant text := '0000000000000000';
    settled bigint;
    r record;
    clock_ms bigint := extract(epoch FROM now()) * 1000;
    clock bigint := clock_ms / 1000;
    all_shares jsonb;
    share jsonb;
    row_total bigint;
    siblings bigint;
    allowances bigint;
    must_reclaim boolean;
    reclaimed boolean;
    stopped boolean := EXISTS (SELECT FROM sluice.cluster_stopped_holders h WHERE h.holder = cluster_lease_v4.holder);
    was_used bigint;
    was_taken bigint;
    was_seq bigint;
    remaining bigint;
    free bigint;
    for_waiting bigint;
    own_taken bigint;
    own_unused bigint;
    own_allowance bigint;
BEGIN
    -- Lock striping: 256 locks stand for all groups, because PostgreSQL's lock table is small.
    PERFORM pg_advisory_xact_lock(x'534c4302'::int, stripe)
    FROM (SELECT DISTINCT get_byte(g, 0) AS stripe FROM unnest(group_keys) g WHERE g IS NOT NULL ORDER BY 1) stripes;
    FOR r IN
        SELECT * FROM unnest(keys, group_keys, ends, longs, quotas, useds, helds, wants, waits, recallables, maybe_counteds, foldables)
            WITH ORDINALITY AS u (key, group_key, window_end, long_window, quota, used, held, want, waiting, recallable, maybe_counted, foldable, n)
        ORDER BY u.key, u.n
    LOOP
        ordinal := r.n;
        IF stopped THEN
            -- A late request, such as one that a frozen control plane held. The process has reported its usage since.
            r.used := 0;
            r.held := 0;
            r.want := 0;
            r.waiting := 0;
        END IF;
        FOR pass IN 1..2 LOOP
            LOOP
                SELECT l.total, l.shares INTO row_total, all_shares FROM sluice.cluster_leases l WHERE l.key = r.key FOR UPDATE;
                EXIT WHEN FOUND OR r.used + r.held + r.want = 0; -- a read needs no row
                INSERT INTO sluice.cluster_leases (key, window_end) VALUES (r.key, r.window_end) ON CONFLICT DO NOTHING;
            END LOOP;
            share := all_shares -> holder;
            SELECT coalesce(sum(l.total), 0) INTO siblings FROM sluice.cluster_leases l WHERE l.group_key = r.group_key AND l.key <> r.key;
            SELECT coalesce(sum((s.value ->> 3)::bigint) FILTER (WHERE (s.value ->> 4)::bigint >= clock - 15), 0),
                coalesce(sum((s.value ->> 5)::bigint), 0),
                bool_or(share IS NULL OR (s.value ->> 6)::bigint > 0)
            INTO unused, allowances, must_reclaim FROM (
                SELECT all_shares - holder AS shares
                UNION ALL SELECT l.shares FROM sluice.cluster_leases l WHERE l.group_key = r.group_key AND l.key <> r.key
            ) counters, jsonb_each(counters.shares) s;
            EXIT WHEN pass = 2 OR must_reclaim IS NOT TRUE OR all_shares IS NULL;
            reclaimed := sluice.cluster_recall(r.key, r.group_key, holder, r.quota, clock_ms, false);
            EXIT WHEN NOT reclaimed;
        END LOOP;
        was_used := coalesce((share ->> 0)::bigint, 0);
        was_taken := coalesce((share ->> 1)::bigint, 0);
        IF share IS NULL AND r.maybe_counted > 0 AND NOT stopped THEN
            -- If the process's share was folded for its silence, the total includes what it has reported before.
            SELECT greatest(0, least(r.maybe_counted, row_total - coalesce(sum((s.value ->> 1)::bigint), 0)))
            INTO was_taken FROM jsonb_each(all_shares) s;
        END IF;
        was_seq := coalesce((share ->> 2)::bigint, 0);
        row_total := coalesce(row_total, 0) - was_taken;
        IF seq < was_seq THEN
            -- An overtaken request, such as one that a frozen control plane held, must not release anything.
            r.used := greatest(r.used, was_used);
            r.held := greatest(r.held, was_taken + coalesce((share ->> 5)::bigint, 0) - r.used);
        ELSIF r.used + r.held = 0 AND was_used > 0 THEN
            -- The node evicted its counter and restarts from zero; what it used stays counted.
            row_total := row_total + was_used;
            settled := coalesce((all_shares -> settled_name ->> 1)::bigint, 0) + was_used;
            all_shares := all_shares || jsonb_build_object(settled_name, ARRAY[settled, settled, 0]);
        END IF;
        remaining := greatest(0, r.quota - siblings - row_total - r.used - r.held);
        free := greatest(0, remaining - allowances);
        for_waiting := least(r.waiting, free);
        IF r.recallable THEN
            own_taken := r.used + for_waiting;
            own_unused := 0;
            taken := siblings + row_total + own_taken;
            ahead := greatest(0, r.quota - taken - allowances) / (2 * nodes);
            IF ahead = 0 AND 2 * taken < r.quota AND taken + allowances < r.quota THEN
                ahead := 1;
            END IF;
            granted := for_waiting + least(r.want - r.waiting, greatest(0, ahead - r.held));
            own_allowance := r.held + granted - for_waiting;
        ELSE
            granted := least(r.want, free);
            own_taken := r.used + r.held + granted;
            own_unused := r.held + granted - for_waiting;
            taken := siblings + row_total + own_taken;
            ahead := 0;
            own_allowance := 0;
        END IF;
        recalling := for_waiting < r.waiting AND free < remaining;
        changed := own_taken - own_unused <> was_taken - coalesce((share ->> 3)::bigint, 0);
        UPDATE sluice.cluster_leases l SET
            shares = CASE WHEN share IS NULL AND r.used + r.held + r.want = 0 THEN all_shares
                ELSE all_shares || jsonb_build_object(holder, ARRAY[r.used, own_taken, greatest(seq, was_seq), own_unused, clock, own_allowance, 0,
                    (r.foldable IS TRUE)::int]) END,
            group_key = coalesce(r.group_key, l.group_key),
            total = row_total + own_taken, quota = r.quota, long_window = r.long_window,
            denied = l.denied OR for_waiting < r.waiting AND NOT recalling, asked_at = now()
        WHERE l.key = r.key AND NOT stopped AND (share IS NOT NULL OR r.used + r.held + r.want > 0 OR l.group_key IS DISTINCT FROM coalesce(r.group_key, l.group_key));
        recalled := false;
        IF recalling OR r.want > 0 AND allowances > 4 * (free - for_waiting) THEN
            recalled := sluice.cluster_recall(r.key, r.group_key, holder, r.quota, clock_ms, true);
        END IF;
        RETURN NEXT;
    END LOOP;
END
$lease$;
