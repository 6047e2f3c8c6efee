package admin_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
)

// refusedEntityNames makes a write with X-Sluice-Wait and returns the entity names in
// X-Sluice-Refused-Reasons.
func (g *tenants) refusedEntityNames(token string) (names []string) {
	g.Helper()
	r := httptest.NewRequestWithContext(g.Context(), http.MethodPost, "/team/services", strings.NewReader(`{"host":"h"}`))
	r.Header = http.Header{"Content-Type": {"application/json"}, "Kong-Admin-Token": {token}, "X-Sluice-Wait": {"all"}}
	w := httptest.NewRecorder()
	g.api.ServeHTTP(w, r)
	header := w.Header().Get("X-Sluice-Refused-Reasons")
	var list []struct{ Name string }
	if err := json.Unmarshal([]byte(header), &list); err != nil || len(header) > 1600 ||
		strings.ContainsFunc(header, func(r rune) bool { return r < ' ' || r > '~' }) {
		g.Fatalf("status %d, header %q: %v", w.Code, header, err)
	}
	for _, e := range list {
		names = append(names, e.Name)
	}
	return names
}

func TestRefusedReasonsHideOtherWorkspaces(t *testing.T) {
	f := &fakeFleet{err: nodelist.ErrNotApplied}
	g := newTenants(t, func(o *admin.Options) { o.Fleet = f })
	team, pay := g.wantStatus(200, g.root, "GET /workspaces/team").id(), g.wantStatus(200, g.root, "GET /workspaces/pay").id()
	f.result.Reasons = []heldback.Entity{
		{Refusal: heldback.Refusal{Name: "own"}, Workspace: team, Written: true},
		{Refusal: heldback.Refusal{Name: "indirect"}, Workspace: team},
		{Refusal: heldback.Refusal{Name: "foreign"}, Workspace: pay, Written: true},
		{Refusal: heldback.Refusal{Name: "global"}, Written: true},
		{Refusal: heldback.Refusal{Name: "of an older node"}, Outcome: heldback.OutcomeRejected},
	}
	if own, all := g.refusedEntityNames(g.team), g.refusedEntityNames(g.root); !slices.Equal(own, []string{"own"}) || len(all) != 5 {
		t.Errorf("the tenant sees %q and the operator %q", own, all)
	}
	f.stats.EntityErrors = []heldback.EntityError{{
		Refusal:   heldback.Refusal{Kind: "plugins", ID: "7", Name: "foreign", Message: "a \"b\"\nc"},
		Outcome:   "blocking",
		Workspace: pay,
		Nodes:     2,
	}}
	g.wantStatus(200, g.team, "GET /team/metrics").wantAbsent("foreign")
	g.wantStatus(200, g.createToken(access.TokenRequest{Role: access.Observer}), "GET /metrics").
		wantBody(`sluice_config_entity_error{kind="plugins",id="7",name="foreign",workspace_id="` + pay +
			`",outcome="blocking",field="",message="a \"b\"\nc"} 2`)
}

func TestReasonsHeaderIsBounded(t *testing.T) {
	for _, text := range []string{"\r\nX-Other: é\x7f", `"`, "<"} {
		long := strings.Repeat(text, 1000)
		e := heldback.Entity{Refusal: heldback.Refusal{Kind: long, ID: long, Name: long, Field: long, Message: long}, Outcome: long}
		g := newTenants(t, func(o *admin.Options) {
			o.Fleet = &fakeFleet{result: nodelist.WaitResult{Reasons: slices.Repeat([]heldback.Entity{e}, 32)}}
		})
		if len(g.refusedEntityNames(g.root)) == 0 {
			t.Errorf("%q: no reason is left", text)
		}
	}
}

func TestReleaseEndpoint(t *testing.T) {
	g := newTenants(t, func(o *admin.Options) { o.Release = fakeRelease })
	g.wantStatus(403, g.team, "POST /team/clustering/release")
	g.wantStatus(403, g.createToken(access.TokenRequest{Role: access.Editor}), "POST /clustering/release")
	g.wantStatus(400, g.root, `POST /clustering/release {"force":"perhaps"}`, `POST /clustering/release {"node":"a"}`, "POST /clustering/release?force=true")
	g.wantStatus(400, g.root, `POST /clustering/release {"dry_run":true}`, "POST /clustering/release?dryrun=1")
	g.wantStatus(200, g.root, "POST /clustering/release").wantBody(`"released":["a"]`).wantBody(`"foreign":["b"]`)
	g.wantStatus(200, g.root, `POST /clustering/release {"force":true}`).wantBody(`"released":["a","b"]`).wantBody(`"foreign":[]`)
}
