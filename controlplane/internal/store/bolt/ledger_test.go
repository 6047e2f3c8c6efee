package bolt

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The fixture has 3 requests on 2026-12-31. See scripts/e2e/testdata/released/README.md.
func TestReleasedUsageOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, 1, 5, 0, 0, 0, 0, time.UTC)))
		fixture, err := os.ReadFile("testdata/usage-0.5.0.db")
		mustSucceed(t, err)
		path := filepath.Join(t.TempDir(), "usage.db")
		mustSucceed(t, os.WriteFile(path, fixture, fileMode))
		alice := uuid.MustParse("aaaaaaaa-0000-4000-8000-000000000001")
		december := usage.Today().Month(-1)
		expectDecember := func(l *Ledger) {
			t.Helper()
			rows, err := l.Top(t.Context(), usage.Query{From: december, To: december.Month(1) - 1, IsMonth: true})
			if want := (usage.Row{Consumer: alice, Requests: usage.Requests{1: 3}}); err != nil || len(rows) != 1 || rows[0] != want {
				t.Errorf("Top() = %v, %v, want %v", rows, err, want)
			}
		}
		readOnly := NewReadOnlyLedger(path)
		expectDecember(readOnly)
		mustSucceed(t, readOnly.Close())

		l := NewLedger(path)
		defer func() { _ = l.Close() }()
		if uses, err := l.LastUses(t.Context(), alice); err != nil || len(uses) != 1 {
			t.Errorf("LastUses() = %v, %v, want one credential", uses, err)
		}
		mustSucceed(t, l.update(func(*bbolt.Tx) error { return nil })) // the first write migrates the file
		time.Sleep(31 * 24 * time.Hour)
		expectDecember(l)
		if h, err := l.Horizon(t.Context()); err != nil || h.Day.String() != "2026-12-02" || h.Month.String() != "2027-01-01" {
			t.Errorf("Horizon() = %v, %v, want the 35 days before the migration", h, err)
		}
	})
}

func TestPendingUsageIsBoundedAndCountedOnce(t *testing.T) {
	const consumers, batches = 2 * usagePage, 8
	l := NewLedger(filepath.Join(t.TempDir(), "usage.db"))
	defer func() { _ = l.Close() }()

	counts := make([]usage.Count, consumers)
	for i := range counts { // all in two logs
		id := uuid.UUID{byte(i % 2 * 255), byte(i >> 8), byte(i)}
		counts[i] = usage.Count{Consumer: id, Credential: uuid.UUID{1}, LastUsed: time.Now().Unix(), Requests: usage.Requests{1: 1}}
	}

	for sequence := range int64(batches) {
		mustSucceed(t, l.Add(t.Context(), usage.Batch{Source: "node", Sequence: sequence + 1, Counts: counts}))
	}

	mustSucceed(t, l.view(func(tx *bbolt.Tx) error {
		if n := len(readPending(tx, nil, func(*usage.Count) bool { return true })); n == 0 || n > 3*consumers {
			t.Errorf("%d counts are pending, want some, and at most %d", n, 3*consumers)
		}
		return nil
	}))

	totals := map[uuid.UUID]int64{}
	mustSucceed(t, l.Export(t.Context(), func(p *usage.Part) error {
		for _, a := range p.Accounts {
			for _, requests := range a.Days {
				totals[a.Consumer] += requests.Total()
			}
		}
		if open := l.db.Stats().OpenTxN; open != 0 {
			t.Errorf("%d transactions are open while a part is written", open)
		}
		return l.foldAll() // as a batch may do during a backup
	}))

	for _, c := range counts {
		if totals[c.Consumer] != batches {
			t.Fatalf("exported %d requests of %s, want %d", totals[c.Consumer], c.Consumer, batches)
		}
	}
}

func TestDamagedLedgerIsAnError(t *testing.T) {
	path := filepath.Join(t.TempDir(), "usage.db")
	mustSucceed(t, os.WriteFile(path, make([]byte, 1<<15), fileMode))
	if _, err := NewLedger(path).Horizon(t.Context()); !errors.Is(err, store.ErrDamaged) {
		t.Errorf("Horizon() = %v, want %v", err, store.ErrDamaged)
	}
}
