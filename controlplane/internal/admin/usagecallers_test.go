package admin_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

func TestListsOfCallsFollowPermissionsAndWorkspaces(t *testing.T) {
	ids := map[string]uuid.UUID{}
	var calls []usage.Caller
	for _, name := range []string{"orders", "stock", "old", "foreign", "alice", "bob", "gone", "stranger"} {
		ids[name] = uuid.New()
	}
	for i, call := range strings.Fields("orders:gone orders:alice orders:stranger orders: orders:bob old:alice stock:alice foreign:alice") {
		route, consumer, _ := strings.Cut(call, ":")
		calls = append(calls, usage.Caller{Route: ids[route], Consumer: ids[consumer], LastCall: time.Now().Unix() - int64(10*i), Calls: int64(i + 1)})
	}
	g := newTenants(t, func(o *admin.Options) {
		withUsage(t)(o)
		if err := o.Usage.Ledger.AddCallers(t.Context(), calls, false); err != nil {
			t.Fatal(err)
		}
	})

	g.wantStatus(201, g.root, `POST /workspaces {"name":"elsewhere"}`)
	for name, prefix := range map[string]string{"orders": "", "stock": "", "old": "", "foreign": "/elsewhere"} {
		g.wantStatus(200, g.root, fmt.Sprintf(`PUT %s/routes/%s {"name":%q,"paths":["/elsewhere/%[3]s"]}`, prefix, ids[name], name))
	}
	for name, prefix := range map[string]string{"alice": "", "bob": "", "gone": "", "stranger": "/elsewhere"} {
		g.wantStatus(200, g.root, fmt.Sprintf(`PUT %s/consumers/%s {"username":%q}`, prefix, ids[name], name))
	}
	g.wantStatus(204, g.root, "DELETE /routes/old", "DELETE /consumers/gone")

	// list reads pages of one row, and returns the rows as NAME=CALLS.
	list := func(token, path string) string {
		var rows []string
		for next := path + "?size=1"; next != ""; {
			var page struct {
				Next string
				Data []struct {
					Consumer, Route struct{ Name, Username string }
					Calls           int
				}
			}
			if err := json.Unmarshal([]byte(g.wantStatus(200, token, "GET "+next).body), &page); err != nil || len(page.Data) != 1 {
				t.Fatalf("GET %s: %+v, %v; want one row", next, page, err)
			}
			row := page.Data[0]
			rows = append(rows, fmt.Sprint(row.Consumer.Username, row.Route.Name, "=", row.Calls))
			next = page.Next
		}
		return strings.Join(rows, " ")
	}

	const callers, routes = "/routes/orders/callers", "/consumers/alice/routes"
	allow := func(endpoint string) string { return `"endpoint":"` + endpoint + `","actions":"read"` }
	deny := func(endpoint string) string { return allow(endpoint) + `,"negative":true` }
	for role, test := range map[string]struct {
		rules      []string
		path, want string
	}{
		"all-callers":  {[]string{allowAllRule}, callers, "alice=2 =4 bob=5"},
		"only-callers": {[]string{allow("/usage"), allow(callers)}, callers, "=2 =4 =5"},
		"picks-bob":    {[]string{allow("/usage"), allow(callers), allow("/consumers/bob/usage")}, callers, "=4 bob=5"},
		"denied-bob":   {[]string{allowAllRule, deny("/consumers/bob/usage")}, callers, "alice=2 =4"},
		"all-routes":   {[]string{allowAllRule}, routes, "orders=2 stock=7"},
		"only-routes":  {[]string{allow("/usage"), allow(routes), allow("/routes/stock")}, routes, "=2 stock=7"},
		"denied-stock": {[]string{allowAllRule, deny("/routes/stock/callers")}, routes, "orders=2"},
	} {
		if got := list(g.createUser(role, test.rules...), test.path); got != test.want {
			t.Errorf("%s: %s lists %q, want %q", role, test.path, got, test.want)
		}
	}

	g.wantStatus(403, "denied-bob", "GET /consumers/bob/routes")
	g.wantStatus(403, g.createUser("denied-usage", allowAllRule, deny("/usage")), "GET "+callers, "GET "+routes)
	g.wantStatus(403, g.createUser("no-usage", allow(callers), allow(routes)), "GET "+callers, "GET "+routes)
	g.wantStatus(403, g.createUser("only-bob", allow("/usage"), allow(routes), allow("/consumers/bob/usage")), "GET "+routes)

	later := time.Now().Unix() + 60
	g.wantStatus(201, g.root, fmt.Sprintf(`POST /routes {"name":"young","paths":["/young"],"created_at":%d}`, later))
	g.wantStatus(200, g.root, "GET /routes/young/callers").wantBody(fmt.Sprintf(`"recorded_since":%d`, later))
	g.wantStatus(404, g.root, "GET /elsewhere"+callers, "GET /elsewhere"+routes, "GET /routes/old/callers")
	g.wantStatus(400, g.root, "GET "+callers+"?offset=x", "GET "+callers+"?size=0", "GET "+routes+"?month=2027-01")
	g.wantStatus(200, g.root, "GET /elsewhere/routes/foreign/callers").wantBody(`"data":[]`)
}
