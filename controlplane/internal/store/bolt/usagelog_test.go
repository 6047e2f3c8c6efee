package bolt

import (
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"
	"uuid"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

func TestFoldingChangesNoResult(t *testing.T) {
	const consumers = 3
	l := NewLedger(filepath.Join(t.TempDir(), "usage.db"))
	defer func() { _ = l.Close() }()
	random := rand.New(rand.NewPCG(1, 2))
	counts := make([]usage.Count, 500)
	for i := range counts {
		counts[i] = usage.Count{
			Consumer: uuid.UUID{1, byte(random.IntN(consumers))}, Credential: uuid.UUID{byte(random.IntN(3))},
			LastUsed: time.Now().Unix() - random.Int64N(2*86400), Requests: usage.Requests{1: 1 + random.Int64N(9)},
		}
	}
	mustSucceed(t, l.Add(t.Context(), usage.Batch{Source: "node", Sequence: 1, Counts: counts}))
	read := func() (results []any) {
		for n := range byte(consumers) {
			days, err := l.Daily(t.Context(), uuid.Nil(), uuid.UUID{1, n})
			mustSucceed(t, err)
			uses, err := l.LastUses(t.Context(), uuid.UUID{1, n})
			mustSucceed(t, err)
			results = append(results, days, uses)
		}
		return results
	}
	pending := read()
	mustSucceed(t, l.foldAll())
	if diff := cmp.Diff(pending, read()); diff != "" {
		t.Errorf("usage (-pending +folded):\n%s", diff)
	}
}
