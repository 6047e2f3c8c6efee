package admin_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/impact"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// batchBody builds a batch body from requests of the form "METHOD path body".
func batchBody(requests ...string) string {
	list := make([]string, len(requests))
	for i, request := range requests {
		parts := append(strings.SplitN(request, " ", 3), "null")
		list[i] = fmt.Sprintf(`{"method":%q,"path":%q,"body":%s}`, parts[0], parts[1], parts[2])
	}
	return `{"operations":[` + strings.Join(list, ",") + `]}`
}

func TestBatchIsOneRevision(t *testing.T) {
	g := newTenants(t, nil) // at revision 2
	body := batchBody(`POST /workspaces {"name":"new"}`, `POST /new/services {"name":"s","host":"h"}`, `POST /new/services/s/routes {"paths":["/"]}`,
		`PATCH /new/services/s {"port":81}`, `PUT /consumers/c`, `POST /consumers/c/basic-auth {"username":"u","password":"s3cr3t"}`,
		`POST /consumers/c/key-auth {"key":"s3cr3t"}`, `PUT /consumers/temporary`, `DELETE /consumers/temporary`)
	g.wantStatus(200, g.root, "POST /batch?dry_run=1 "+body).
		wantBody(`"created":6`).
		wantBody(`"revision":2`).
		wantBody(`"after":81`).
		wantAbsent("s3cr3t").
		wantAbsent("temporary")
	g.wantStatus(404, g.root, "GET /consumers/c")
	g.wantStatus(200, g.root, "POST /batch "+body).wantBody(`"revision":3,`).wantBody(`{"status":204,"body":null}]`)
	g.wantStatus(200, g.root, "GET /history/3").wantBody(`"created":6`).wantBody(`"actor":"root"`)
	g.wantStatus(200, g.root, "GET /audit/objects?revision=3").wantBody("/batch").wantBody("keyauth_credentials").wantAbsent("s3cr3t")
	for tag, want := range map[string]int{"3": 200, `"3"`: 200, `"1", W/"3"`: 200, "*": 200, "2": 412, `"4"`: 412, "x": 400} {
		r := httptest.NewRequestWithContext(t.Context(), "POST", "/batch", strings.NewReader(batchBody("DELETE /services/none")))
		r.Header = map[string][]string{"If-Match": {tag}, "Content-Type": {"application/json"}, "Kong-Admin-Token": {g.root}}
		w := httptest.NewRecorder()
		if g.api.ServeHTTP(w, r); w.Code != want {
			t.Errorf("If-Match %s: got %d %s, want %d", tag, w.Code, w.Body, want)
		}
	}
}

func TestBatchErrorsHideSecrets(t *testing.T) {
	g := newTenants(t, nil)
	const addKey = `POST /consumers/c/key-auth {"key":"s3cr3t"}`
	g.wantStatus(409, g.root, "POST /batch "+batchBody(`PUT /consumers/c`, addKey, addKey)).wantBody("UNIQUE violation").wantAbsent("s3cr3t")
	const addCode = `POST /plugins {"name":"pre-function","config":{"access":["s3cr3t s3cr3t"]}}`
	g.wantStatus(400, g.root, "POST /batch "+batchBody(addCode)).wantBody("config.access").wantAbsent("s3cr3t")
}

func TestBatchFailureChangesNothing(t *testing.T) {
	g := newTenants(t, nil)
	const first = `POST /services {"name":"s","host":"h"}`
	for second, status := range map[string]int{
		first: 409, `POST /services {"port":"x"}`: 400, `PATCH /routes/none {}`: 404, `POST /nowhere`: 404, `POST /none/services`: 404,
		`DELETE /services`: 405, `GET /services`: 400, `POST services`: 400, `POST /services [1]`: 400, `DELETE /services/s?dry_run=1`: 400,
		`POST /batch`: 400, `POST /config`: 400, `POST /admin-tokens`: 400, `POST /rbac/users`: 400, `DELETE /proxy-cache`: 400,
	} {
		g.wantStatus(status, g.root, "POST /batch "+batchBody(first, second)).wantBody(`"index":1`)
	}
	for _, body := range []string{
		``, `{}`, `[]`, `{"operations":[]}`, `{"operations":{}}`, `{"operations":[1]}`, `{"operations":[null]}`, `{"":1}`, batchBody(first) + "x",
	} {
		g.wantStatus(400, g.root, "POST /batch "+body)
	}
	g.wantStatus(400, g.root, "POST /batch?dry_run=ture "+batchBody(first))
	g.wantStatus(413, g.root, "POST /batch "+batchBody(strings.Split(strings.Repeat(first+"\n", batch.MaxOperations)+first, "\n")...)).wantBody("20000")
	g.wantStatus(404, g.root, "GET /services/s", "GET /history/3")
	g.wantStatus(404, g.root, "GET /services/s").wantAbsent("index")
}

func TestBatchAuthorizesEachOperation(t *testing.T) {
	g := newTenants(t, nil)
	g.wantStatus(201, g.root, `POST /pay/routes {"paths":["/pay"]}`)
	const own = `POST /routes {"name":"r","paths":["/team"]}`
	for second, status := range map[string]int{
		`PUT /pay/consumers/c`: 403, `PUT /default/consumers/c`: 403, `PUT /none/consumers/c`: 403, `POST /workspaces {"name":"w"}`: 403,
		`POST /plugins {"name":"file-log","config":{"path":"/tmp/x"}}`: 403, `POST /routes {"paths":["/pay/x"]}`: 409,
	} {
		g.wantStatus(status, g.team, "POST /team/batch?dry_run=1 "+batchBody(own, second), "POST /team/batch "+batchBody(own, second)).wantBody(`"index":1`)
	}
	g.wantStatus(403, g.team, "POST /batch "+batchBody(own))
	g.wantStatus(403, g.createToken(access.TokenRequest{Role: access.ReadOnly}), "POST /batch "+batchBody(own))
	g.wantStatus(200, g.team, "POST /team/batch "+batchBody(own), "POST /batch "+batchBody("PUT /team/consumers/c"), "GET /team/routes/r")

	g.wantStatus(201, g.root, `POST /rbac/users {"name":"u","user_token":"limited"}`, `POST /rbac/roles {"name":"r"}`, `POST /rbac/users/u/roles {"roles":"r"}`,
		`POST /rbac/roles/r/endpoints {"endpoint":"/consumers/*","actions":"update,delete"}`,
		`POST /consumers {"username":"c"}`, `POST /consumers/c/acls {"group":"unseen"}`)
	g.wantStatus(200, "limited", "POST /batch?dry_run=1 "+batchBody("DELETE /consumers/c")).wantBody(`"deleted":2`).wantAbsent("unseen")
	g.wantStatus(403, "limited", "POST /batch "+batchBody("DELETE /consumers/c", own)).wantBody(`"index":1`)
	g.wantStatus(201, g.root, `POST /rbac/roles/r/endpoints {"endpoint":"/batch","actions":"create","negative":true}`)
	g.wantStatus(403, "limited", "POST /batch "+batchBody("DELETE /consumers/c"))
}

func TestBatchOfTenThousand(t *testing.T) {
	testkit.Integration(t)
	g := newTenants(t, nil)
	var create, remove []string
	for i := range 5000 {
		create = append(create,
			fmt.Sprintf(`PUT /services/s%d {"host":"h"}`, i),
			fmt.Sprintf(`POST /services/s%d/routes {"name":"r%[1]d","paths":["/%[1]d"]}`, i))
		remove = append(remove, fmt.Sprintf("DELETE /routes/r%d", i), fmt.Sprintf("DELETE /services/s%d", i))
	}
	g.wantStatus(200, g.team, "POST /team/batch "+batchBody(create...), "GET /team/routes/r4999")
	g.wantStatus(200, g.team, "POST /team/batch "+batchBody(remove...), "GET /team/services").wantBody(`"data":[]`)
}

func TestDryRunsShowImpact(t *testing.T) {
	metrics := traffic.New(traffic.Options{})
	g := newTenants(t, func(o *admin.Options) { o.Traffic = metrics })
	g.wantStatus(201, g.root, `POST /upstreams {"name":"a.pool"}`)
	for name, n := range map[string]uint32{"a": 70, "b": 5} {
		key := traffic.Key{
			Service: g.wantStatus(200, g.root, `PUT /services/`+name+` {"host":"`+name+`.pool"}`).id(),
			Route:   g.wantStatus(200, g.root, `PUT /services/`+name+`/routes/`+name+` {"paths":["/"]}`).id(),
		}
		metrics.Add("node", name, []traffic.Slice{{Sequence: 1, Cells: []traffic.Cell{{Key: key, Statuses: []traffic.Count{{Of: 200, N: n}}}}}})
	}

	const dryRun = "POST /batch?dry_run=1 "
	for request, want := range map[string][]string{
		dryRun + batchBody(`DELETE /routes/a`):                                {"a delete 70"},
		dryRun + batchBody(`PATCH /services/b {"port":1}`):                    {"b affected 5"},
		dryRun + batchBody(`POST /routes/b/plugins {"name":"key-auth"}`):      {"b affected 5"},
		dryRun + batchBody(`POST /upstreams/a.pool/targets {"target":"t:1"}`): {"a affected 70"},
		dryRun + batchBody(`POST /plugins {"name":"key-auth"}`):               {"a affected 70", "b affected 5"},
		dryRun + batchBody(`POST /team/plugins {"name":"key-auth"}`):          nil,
		`POST /config?dry_run=1 {"_format_version":"3.0"}`:                    {"a delete 70", "b delete 5"},
		`GET /history/2/preview`:                                              {"a delete 70", "b delete 5"},
	} {
		var out struct{ Impact impact.Report }
		g.wantStatus(200, g.root, request).decode(&out)

		var got []string
		for _, e := range out.Impact.Routes {
			got = append(got, fmt.Sprint(e.Name, " ", e.Operation, " ", e.Requests))
		}
		if !cmp.Equal(got, want) || len(out.Impact.Services) != len(want) {
			t.Errorf("%s: got %v and %d services, want %v", request, got, len(out.Impact.Services), want)
		}
	}
}

func TestImpactShowsUncountedRequests(t *testing.T) {
	metrics := traffic.New(traffic.Options{})
	g := newTenants(t, func(o *admin.Options) { o.Traffic = metrics })
	service := g.wantStatus(200, g.root, `PUT /services/a {"host":"a"}`).id()
	counted := g.wantStatus(200, g.root, `PUT /services/a/routes/counted {"paths":["/a"]}`).id()
	g.wantStatus(200, g.root, `PUT /services/a/routes/summed {"paths":["/b"]}`)
	g.wantStatus(200, g.root, `PUT /services/idle {"host":"b"}`)
	g.wantStatus(200, g.root, `PUT /services/idle/routes/idle {"paths":["/c"]}`)
	check := func(request, want string) {
		t.Helper()
		var out struct{ Impact impact.Report }
		g.wantStatus(200, g.root, "POST /batch?dry_run=1 "+batchBody(request)).decode(&out)
		got := fmt.Sprint(out.Impact.Requests, "+", out.Impact.Uncounted)
		for _, e := range append(out.Impact.Routes, out.Impact.Services...) {
			got += fmt.Sprint(", ", e.Name, " ", e.Requests, "+", e.Uncounted)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", request, got, want)
		}
	}
	metrics.Add("new", "new", []traffic.Slice{{Sequence: 1, Cells: []traffic.Cell{
		trafficCell(traffic.Key{Service: service, Route: counted}, 1), trafficCell(traffic.Key{Service: service, Route: traffic.Overflow}, 20),
	}}})
	check(`DELETE /routes/counted`, "1+0, counted 1+0, a 1+0")
	check(`DELETE /routes/summed`, "0+20, summed 0+20")
	check(`POST /routes/summed/plugins {"name":"key-auth"}`, "0+20")
	check(`DELETE /routes/idle`, "0+0, idle 0+0")
	check(`PATCH /services/a {"port":1}`, "21+0, counted 1+0, a 21+0")

	// A node of 0.6.0 sums up the routes of all services.
	metrics.Add("old", "old", []traffic.Slice{{Sequence: 1, Cells: []traffic.Cell{trafficCell(traffic.Key{Route: traffic.Overflow}, 300)}}})
	check(`PATCH /services/idle {"port":1}`, "0+300, idle 0+300")
	check(`POST /plugins {"name":"key-auth"}`, "321+0, counted 1+300, a 21+300")
	check(`POST /team/plugins {"name":"key-auth"}`, "0+0")
}
