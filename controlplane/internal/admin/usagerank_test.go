package admin_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

// The ledger sorts for a caller who sees every row, and the endpoint for one whose rules may hide some.
func TestUsageIsSortedAlikeForEveryCaller(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	batch := usage.Batch{Source: "other", Sequence: 1}
	for i := range byte(20) {
		requests := usage.Requests{1: 1 + rnd.Int64N(3), 4: rnd.Int64N(2), 5: rnd.Int64N(3)}
		batch.Counts = append(batch.Counts, usage.Count{Consumer: uuid.UUID{i + 1}, LastUsed: time.Now().Unix(), Requests: requests})
	}
	g := newTenants(t, func(o *admin.Options) {
		withUsage(t)(o)
		if err := o.Usage.Ledger.Add(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
	})
	g.wantStatus(200, g.root, "PUT /consumers/"+uuid.UUID{1}.String()+` {"username":"bob"}`)
	deny := func(endpoint string) string { return `"endpoint":"` + endpoint + `","actions":"read","negative":true` }

	filtered := g.createUser("filtered", allowAllRule, deny("/consumers/nobody/usage"))
	today := usage.Today()
	for range 60 {
		request := fmt.Sprintf("GET /usage?from=%s&to=%s&sort_by=%s&sort_desc=%d&size=5&offset=%d",
			today-1, today, []string{"requests", "1xx", "5xx", "429"}[rnd.IntN(4)], rnd.IntN(2), 5*rnd.IntN(6))
		if got, want := g.wantStatus(200, g.root, request).body, g.wantStatus(200, filtered, request).body; got != want {
			t.Fatalf("%s = %s, want %s", request, got, want)
		}
	}

	const sorted = "GET /usage?sort_by=requests"
	g.wantStatus(200, g.createUser("no-bob", allowAllRule, deny("/consumers/bob/usage")), sorted).wantBody(`"consumers":19,`)
	g.wantStatus(200, g.createUser("wildcard", allowAllRule, deny("/*/bob/*")), sorted).wantBody(`"consumers":19,`)
	onlyBob := g.createUser("only-bob", `"endpoint":"/usage","actions":"read"`, `"endpoint":"/consumers/bob/usage","actions":"read"`)
	g.wantStatus(200, onlyBob, sorted).wantBody(`"consumers":1,`)
}
