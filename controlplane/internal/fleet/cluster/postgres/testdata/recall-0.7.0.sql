-- Frees the allowances of a counter and its group that are overdue or given up. With mark, it recalls the others,
-- except the one of own_holder in that counter. Returns whether it has changed a share.
CREATE OR REPLACE FUNCTION sluice.cluster_recall(own_key bytea, own_group bytea, own_holder text, own_quota bigint, clock_ms bigint, mark boolean)
RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $recall$
DECLARE
    l record;
    s record;
    loss bigint;
    recalled_at bigint;
    charged text[] := '{}';
    changed boolean := false;
BEGIN
    -- Another transaction holds a row of the group only without the group's lock, and waiting for it could deadlock.
    -- With an OR instead of the array, a plan made while the table was small reads every row.
    FOR l IN
        SELECT key, shares FROM sluice.cluster_leases
        WHERE key = ANY (ARRAY(SELECT key FROM sluice.cluster_leases WHERE group_key = own_group) || own_key)
        ORDER BY key FOR UPDATE SKIP LOCKED
    LOOP
        FOR s IN SELECT * FROM jsonb_each(l.shares) e WHERE (e.value ->> 5)::bigint > 0 AND (e.key <> own_holder OR l.key <> own_key) LOOP
            loss := 0;
            recalled_at := (s.value ->> 6)::bigint;
            IF EXISTS (SELECT FROM sluice.cluster_stopped_holders h WHERE h.holder = s.key) THEN
                s.value := s.value - 6 - 5;
            ELSIF recalled_at BETWEEN 1 AND clock_ms - 2000 THEN
                IF s.key <> ALL (charged) THEN
                    charged := charged || s.key;
                    loss := least((s.value ->> 5)::bigint, own_quota / 1000);
                END IF;
                s.value := jsonb_set(s.value - 6 - 5, '{1}', to_jsonb((s.value ->> 1)::bigint + loss));
            ELSIF mark AND recalled_at = 0 THEN
                s.value := jsonb_set(s.value, '{6}', to_jsonb(clock_ms));
            ELSE
                CONTINUE;
            END IF;
            UPDATE sluice.cluster_leases SET shares = jsonb_set(shares, ARRAY[s.key], s.value), total = total + loss WHERE key = l.key;
            changed := true;
        END LOOP;
    END LOOP;
    RETURN changed;
END
$recall$;
