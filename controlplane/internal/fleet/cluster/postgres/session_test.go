package postgres_test

import (
	"slices"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster/postgres"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// enterElection joins a control plane until the test ends.
func enterElection(t *testing.T, url, name string) (leads func() bool) {
	t.Helper()
	backend, err := postgres.Open(t.Context(), openPool(t, url))
	check(t, err)
	describe := func() cluster.Details { return cluster.Details{NodeID: name} }
	c, err := cluster.New(cluster.Options{Backend: backend, Key: make([]byte, 32), Describe: describe})
	check(t, err)
	leave, err := c.Join(t.Context())
	check(t, err)
	t.Cleanup(leave)

	var work sync.WaitGroup
	work.Go(func() { _ = c.Lead(t.Context()) })
	t.Cleanup(work.Wait)
	return func() bool {
		return slices.ContainsFunc(c.Members(), func(m cluster.Member) bool { return m.Self && m.Leader })
	}
}

func TestLockedOutLeaderMakesWay(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	server := database(t)
	server.SQL(t, "CREATE ROLE rotated LOGIN PASSWORD 'old' IN ROLE sluice")
	staleLeads := enterElection(t, "postgres://rotated:old@"+server.Address()+"/postgres", "stale")
	testkit.WaitFor(t, "a leader", staleLeads)
	workingLeads := enterElection(t, server.URL(), "working")

	// Pooled connections end within an hour, but the lock's session does not.
	server.SQL(t, "ALTER ROLE rotated PASSWORD 'new'")
	server.SQL(t, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE usename = 'rotated' AND pid NOT IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory')`)
	testkit.WaitFor(t, "the other control plane to lead alone", func() bool { return workingLeads() && !staleLeads() })
}
