package postgres_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster/postgres"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestRankIsAStableSortOfTop(t *testing.T) {
	t.Run("file", func(t *testing.T) { checkRank(t, newFileLedger(t)) })
	t.Run("PostgreSQL", func(t *testing.T) {
		testkit.Integration(t)
		ledger, err := postgres.OpenUsage(t.Context(), openPool(t, database(t).URL()))
		check(t, err)
		checkRank(t, ledger)
	})
}

func checkRank(t *testing.T, ledger usage.Ledger) {
	today := usage.Today()
	rnd := rand.New(rand.NewPCG(2, 2))
	fillLedger(t, ledger, rnd, today)

	for range 100 {
		q := usage.Query{Workspace: uuid.UUID{byte(rnd.IntN(3))}, From: today - usage.Day(rnd.IntN(30)), To: today}
		all, err := ledger.Top(t.Context(), q)
		check(t, err)
		var sum usage.Requests
		for _, row := range all {
			sum.Add(row.Requests)
		}

		order := usage.Order{Ascending: rnd.IntN(2) == 0}
		count := func(r usage.Row) int64 { return r.Requests.Total() }
		if class := rnd.IntN(len(usage.Classes) + 2); class < len(usage.Classes) {
			order.Class = usage.Classes[class]
			count = func(r usage.Row) int64 { return r.Requests[class] }
		}
		slices.SortStableFunc(all, func(a, b usage.Row) int {
			if order.Ascending {
				return cmp.Compare(count(a), count(b))
			}
			return cmp.Compare(count(b), count(a))
		})

		q.Offset = rnd.IntN(2) * rnd.IntN(300)
		q.Size = 1 + rnd.IntN(20)
		want := all[min(len(all), q.Offset):min(len(all), q.Offset+q.Size)]
		got, err := ledger.Rank(t.Context(), q, order)
		check(t, err)
		if !slices.Equal(got.Rows, want) || got.Consumers != len(all) || got.Requests != sum {
			t.Fatalf("Rank(%+v, %+v) = %v, want %v of %d consumers with %v", q, order, got, want, len(all), sum)
		}
	}
}
