package plan_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// applyAfterDraft applies changes. It checks that their draft leaves the active plan alone, and predicts the next one.
func applyAfterDraft(t *testing.T, f *fixture, kinds *entity.Kinds, changes []config.Change) {
	t.Helper()
	before := observeAll(f.Current(), kinds)
	draft, err := f.Draft(t.Context(), f.Current(), changes)
	if err != nil {
		t.Fatal(err)
	}
	if after := observeAll(f.Current(), kinds); !reflect.DeepEqual(before, after) {
		t.Fatalf("Draft changed the active plan: %.3000s", cmp.Diff(before, after))
	}
	f.apply(false, changes...)
	if diff := cmp.Diff(observeRouting(f.Current()), observeRouting(draft.Plan)); diff != "" {
		t.Fatalf("the draft differs from the next plan: %.3000s", diff)
	}
}

func observeRouting(p *plan.Plan) (seen []any) {
	for _, path := range []string{"/a", "/a/b", "/b", "/c"} {
		for _, host := range []string{"x.com", "y.com", "other"} {
			q := &router.Request{Request: expression.Request{Method: "GET", Path: path, Host: host, Header: &pdk.Header{}}}
			if r, ok := p.Match(nil, q, &router.Match{}); ok {
				seen = append(seen, host+path, r.Entity.ID, r.Entity.Service, configIDs(p, r.Chain, ""), configIDs(p, r.Chain, "u0"))
			}
		}
	}
	return seen
}

func TestDraftOfTooManyCombinationsIsRefused(t *testing.T) {
	var hosts, paths []string
	for i := range 300 {
		hosts = append(hosts, fmt.Sprint("h", i))
		paths = append(paths, fmt.Sprint("/p", i))
	}
	route := func(id string) config.Change {
		return put("routes", id, object{"protocols": []string{"http"}, "hosts": hosts, "paths": paths, "service": ref("s")})
	}
	f := newFixture(t)
	f.apply(true, put("services", "s", object{"host": "h", "protocol": "http"}), route("a"), route("b"), route("c"))
	for name, c := range map[string]struct {
		changes []config.Change
		refused bool
	}{
		"one new route":    {[]config.Change{route("d")}, false},
		"a global plugin":  {[]config.Change{put("plugins", "p", object{"name": "alpha"})}, false},
		"three new routes": {[]config.Change{route("d"), route("e"), route("f")}, true},
		"three deletions":  {[]config.Change{remove("routes", "a"), remove("routes", "b"), remove("routes", "c")}, true},
		"their service":    {[]config.Change{put("services", "s", object{"host": "h", "protocol": "http", "enabled": false})}, true},
	} {
		_, err := f.Draft(t.Context(), f.Current(), c.changes)
		if (err != nil) != c.refused || c.refused && !strings.Contains(err.Error(), "250000 combinations") {
			t.Errorf("%s: got %v, want refused = %t", name, err, c.refused)
		}
	}
}
