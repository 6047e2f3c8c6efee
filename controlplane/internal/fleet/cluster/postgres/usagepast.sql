-- Control planes count in usage_days, and delete its rows after 35 days. The trigger moves deleted rows to usage_past_days:
-- without it, a control plane of 0.12.0 would lose them. A day's requests are the sum of both tables.
CREATE TABLE sluice.usage_past_days (LIKE sluice.usage_days, PRIMARY KEY (workspace, consumer, day));
CREATE INDEX usage_past_days_by_day ON sluice.usage_past_days (day);
CREATE FUNCTION sluice.usage_keep_days() RETURNS trigger LANGUAGE plpgsql AS $keep$
BEGIN
    INSERT INTO sluice.usage_past_days AS d SELECT * FROM deleted ORDER BY 1, 2, 3
    ON CONFLICT (workspace, consumer, day) DO UPDATE SET
        s1xx = d.s1xx + excluded.s1xx, s2xx = d.s2xx + excluded.s2xx, s3xx = d.s3xx + excluded.s3xx,
        s4xx = d.s4xx + excluded.s4xx, s5xx = d.s5xx + excluded.s5xx, s429 = d.s429 + excluded.s429;
    RETURN NULL;
END
$keep$;
CREATE TRIGGER usage_keep_days AFTER DELETE ON sluice.usage_days REFERENCING OLD TABLE AS deleted
    FOR EACH STATEMENT EXECUTE FUNCTION sluice.usage_keep_days();
-- The totals of the months whose days were deleted. day is the month's first.
CREATE TABLE sluice.usage_months (LIKE sluice.usage_days, PRIMARY KEY (workspace, consumer, day));
CREATE INDEX usage_months_by_day ON sluice.usage_months (day);
-- One row: the usage.Horizon, and the Unix time at which the last imported quota window ends.
CREATE TABLE sluice.ledger (
    first_day      integer NOT NULL,
    first_month    integer NOT NULL,
    imported_until bigint NOT NULL DEFAULT 0,
    id             boolean PRIMARY KEY DEFAULT true
);
