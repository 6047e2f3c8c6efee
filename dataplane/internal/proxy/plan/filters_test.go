package plan

import (
	"errors"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/runtimes/hostenv"
	"github.com/sluice-gateway/sluice/shared/runtimes/wasm"
)

// A plan caches chains with filters only if routes share them. A route's own chain is replaced whenever
// the route changes, so caching it would leak.
func TestFilteredChainsAreShared(t *testing.T) {
	all := new(Chain)
	p := &Plan{chains: map[chainKey]*Chain{{traffic: chain.Requests, space: "w"}: all}}
	chains := newTable(newTableSchema(kinds(t).ByKind("filter_chains")))
	p.tables = map[string]*table{
		"filter_chains": chains.withChanges([]change{{"f", &entity.FilterChain{ID: "f", Service: &entity.Ref{ID: "s"}}}}, nil),
	}
	edit := p.filters.Edit()
	edit.Set("filter_chains/f", &filterSet{list: []filter{{Filter: wasm.Broken(hostenv.Validating(nil, nil), "f", errors.New("there is none"))}}})
	p.filters = edit.Done()

	if a, b := p.withFilters(all, "w", "r1", "s"), p.withFilters(all, "w", "r2", "s"); a != b || a.Filters == nil {
		t.Error("routes with the same filters do not share them")
	}
	for range 3 {
		if own := p.withFilters(new(Chain), "w", "r3", "s"); own.Filters == nil {
			t.Error("a chain has no filters")
		}
		if other := new(Chain); p.withFilters(other, "w", "r4", "other") != other {
			t.Error("a chain of another service changed")
		}
	}
	if n := len(p.filtered); n != 1 {
		t.Errorf("%d chains are kept, want the one that is shared", n)
	}
}
