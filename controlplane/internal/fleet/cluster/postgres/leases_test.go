package postgres_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster/postgres"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/lease"
	"github.com/sluice-gateway/sluice/shared/postgrestest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func openLeases(t *testing.T, server *postgrestest.Server, key string) *postgres.Leases {
	t.Helper()
	leases, err := postgres.OpenLeases(t.Context(), openPool(t, server.URL()), postgres.LeaseOptions{Key: []byte(key), Logger: hclog.NewNullLogger()})
	check(t, err)
	return leases
}

func TestLedgerChangesWhenCountsMayBeLost(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	server := database(t)
	ledgerOf := func(server *postgrestest.Server, key string) uint64 {
		grants, err := openLeases(t, server, key).LeaseAll(t.Context(), lease.Holder{Process: "a"}, 1, []lease.Request{{Counter: "c", End: 4e9, Limit: 1}})
		check(t, err)
		return grants[0].Ledger
	}
	first := ledgerOf(server, "key")
	if again := ledgerOf(server, "key"); again != first || first == 0 {
		t.Errorf("two control planes name the ledger %d and %d, want one name that is not 0", first, again)
	}
	if ledgerOf(server, "other") == first {
		t.Error("another key keeps the ledger's name")
	}
	standby := server.Standby(t)
	standby.Promote(t)
	promoted := ledgerOf(standby, "key")
	if promoted == first {
		t.Error("a promoted standby keeps the ledger's name")
	}
	standby.SQL(t, "TRUNCATE sluice.cluster_leases")
	if ledgerOf(standby, "key") == promoted {
		t.Error("an emptied table keeps the ledger's name")
	}
}

// Reports that are stuck at their last counter hold neither the locks of the first, nor all connections.
func TestRequestPassesStuckReports(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	server := database(t)
	leases := openLeases(t, server, "")
	report := make([]lease.Request, 65)
	for i := range report {
		report[i] = lease.Request{Counter: fmt.Sprint(i), Group: fmt.Sprint(i), End: time.Now().Unix() + 3600, Limit: 10, Used: 1}
	}
	_, err := leases.LeaseAll(t.Context(), lease.Holder{Process: "a"}, 1, report[64:])
	check(t, err)
	blocker, err := openPool(t, server.URL()).Slow.Begin(t.Context())
	check(t, err)
	_, err = blocker.Exec(t.Context(), "SELECT FROM sluice.cluster_leases FOR UPDATE")
	check(t, err)
	var reporting sync.WaitGroup
	defer reporting.Wait()
	defer func() { check(t, blocker.Rollback(t.Context())) }()
	for range 3 {
		reporting.Go(func() { _, _ = leases.LeaseAll(t.Context(), lease.Holder{Process: "a"}, 1, report) }) // they may time out
	}
	request := slices.Clone(report[:1])
	request[0].Used = 0
	request[0].Waiting = 1
	testkit.WaitFor(t, "a grant that includes the first counter's report", func() bool {
		grants, err := leases.LeaseAll(t.Context(), lease.Holder{Process: "b"}, 1, request)
		return err == nil && grants[0].Taken == 2
	})
}

// A connection keeps the query plans that it made while the table was small.
func TestRecallReadsOnlyItsOwnRows(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	server := database(t)
	openLeases(t, server, "")
	server.SQL(t, `CREATE OR REPLACE FUNCTION sluice.cluster_recall(own_key bytea, own_group bytea, own_holder text, own_quota bigint, clock_ms bigint, mark boolean)
		RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off AS $$ BEGIN
			PERFORM key, shares FROM sluice.cluster_leases WHERE key = own_key OR group_key = own_group ORDER BY key FOR UPDATE SKIP LOCKED;
			RETURN false;
		END $$`) // the query of 0.6.0
	openLeases(t, server, "")
	tx, err := openPool(t, server.URL()).Slow.Begin(t.Context())
	check(t, err)
	defer func() { check(t, tx.Rollback(t.Context())) }()
	_, err = tx.Exec(t.Context(), `SET LOCAL plan_cache_mode = force_generic_plan;
		SELECT sluice.cluster_recall('a', 'g', '', 1, 1, false);
		INSERT INTO sluice.cluster_leases (key, group_key, window_end) SELECT int4send(i), int4send(i), 0 FROM generate_series(1, 1000) i;
		SELECT sluice.cluster_recall(int4send(1), int4send(1), '', 1, 1, false)`)
	check(t, err)
	var read int
	check(t, tx.QueryRow(t.Context(), "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relname = 'cluster_leases'").Scan(&read))
	if read > 10 {
		t.Errorf("a recall read %d rows, want only those of its group", read)
	}
}
