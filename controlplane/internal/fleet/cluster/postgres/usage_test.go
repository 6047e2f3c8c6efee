package postgres_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster/postgres"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestUsageLedgersMatchAModel(t *testing.T) {
	t.Parallel()
	t.Run("bbolt", func(t *testing.T) {
		checkLedger(t, newFileLedger(t))
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		testkit.Integration(t)
		ledger, err := postgres.OpenUsage(t.Context(), openPool(t, database(t).URL()))
		check(t, err)
		checkLedger(t, ledger)
	})
}

// fillLedger delivers random batches from several sources, each twice and concurrently.
func fillLedger(t *testing.T, ledger usage.Ledger, rnd *rand.Rand, today usage.Day) (all []usage.Count) {
	var work sync.WaitGroup
	defer work.Wait()

	for source := range 3 {
		var batches []usage.Batch
		for sequence := range int64(4) {
			b := usage.Batch{Source: fmt.Sprint(source), Sequence: sequence + 1}
			for range 200 {
				c := usage.Count{
					Workspace: uuid.UUID{byte(rnd.IntN(2))}, Consumer: uuid.UUID{byte(rnd.IntN(256))}, Credential: uuid.UUID{byte(rnd.IntN(3))},
					LastUsed: today.Unix() - rnd.Int64N(30*86400),
				}
				c.Requests[rnd.IntN(len(c.Requests))] = 1 + rnd.Int64N(2)*200
				b.Counts = append(b.Counts, c)
			}
			batches = append(batches, b)
			all = append(all, b.Counts...)
		}

		for range 2 {
			work.Go(func() {
				for _, b := range batches {
					if err := ledger.Add(t.Context(), b); err != nil {
						t.Error(err)
					}
				}
			})
		}
	}

	return all
}

func checkLedger(t *testing.T, ledger usage.Ledger) {
	ctx, today := t.Context(), usage.Today()
	rnd := rand.New(rand.NewPCG(1, 1))
	all := fillLedger(t, ledger, rnd, today)
	for i := range 30 {
		if i == 15 {
			check(t, ledger.Prune(ctx, today, longest))
		}
		q := usage.Query{
			Workspace: uuid.UUID{byte(rnd.IntN(2))},
			From:      today - 20,
			To:        today - usage.Day(rnd.IntN(10)),
			Offset:    rnd.IntN(40),
			Size:      1 + rnd.IntN(20),
		}
		rows := make([]usage.Row, 256)
		for _, c := range all {
			if day := usage.DayOf(c.LastUsed); c.Workspace == q.Workspace && q.From <= day && day <= q.To {
				rows[c.Consumer[0]].Consumer = c.Consumer
				rows[c.Consumer[0]].Requests.Add(c.Requests)
			}
		}
		slices.SortFunc(rows, usage.CompareRows)
		got, err := ledger.Top(ctx, q)
		if want := rows[q.Offset:][:q.Size]; err != nil || !slices.Equal(got, want) {
			t.Fatalf("Top(%+v) = %v, %v, want %v", q, got, err, want)
		}
	}

	one := all[0]
	days, uses := map[usage.Day]usage.Requests{}, map[uuid.UUID]int64{}
	for _, c := range all {
		if c.Consumer == one.Consumer && c.Credential != uuid.Nil() {
			uses[c.Credential] = max(uses[c.Credential], c.LastUsed)
		}
		if c.Consumer == one.Consumer && c.Workspace == one.Workspace {
			c.Requests.Add(days[usage.DayOf(c.LastUsed)])
			days[usage.DayOf(c.LastUsed)] = c.Requests
		}
	}
	expectAfter := func(age usage.Day) {
		check(t, ledger.Prune(ctx, today+age, longest))
		gotDays, err := ledger.Daily(ctx, one.Workspace, one.Consumer)
		check(t, err)
		gotUses, err := ledger.LastUses(ctx, one.Consumer)
		check(t, err)
		if got, want := fmt.Sprint(gotDays, gotUses), fmt.Sprint(days, uses); got != want {
			t.Errorf("after %d days: got %s, want %s", age, got, want)
		}
	}
	expectAfter(0)
	clear(days)
	expectAfter(usage.MaxDays + 31)
	clear(uses)
	expectAfter(usage.CredentialDays)
}
