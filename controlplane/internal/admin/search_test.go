package admin_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
)

// allNames follows the next links of a list and returns the names on all its pages.
func (g *tenants) allNames(token, path string) string {
	g.Helper()
	var names []string
	for path != "" {
		var page rows
		g.wantStatus(200, token, "GET "+path).decode(&page)
		names, path = append(names, page.names()), page.Next
	}
	return strings.Join(names, " ")
}

func TestSearchAndSort(t *testing.T) {
	g := newTenants(t, nil)
	g.wantStatus(201, g.root, `POST /config {"_format_version":"3.0","services":[
		{"name":"shop","host":"b","port":9000,"routes":[
			{"name":"Orders","paths":["/a"]}, {"name":"by-path","paths":["/b","/v1/orders"],"tags":["t"]},
			{"name":"by-host","hosts":["orders.test"],"tags":["t"]}, {"name":"regex","paths":["~/x\\d+"]}]},
		{"name":"bank","host":"a","port":80,"routes":[{"name":"a-orders","paths":["/c"]},{"name":"header","headers":{"a":["orders"]}}]},
		{"name":"mail","host":"c","port":443}],
		"upstreams":[{"name":"u","targets":[{"target":"a:1","weight":20},{"target":"b:1","weight":100},{"target":"a:2","weight":3}]}],
		"consumer_groups":[{"name":"gold"},{"name":"empty"}],"consumers":[{"username":"anna","groups":[{"name":"gold"}]},
			{"username":"bob","custom_id":"ann-2","groups":[{"name":"gold"}]},{"username":"cy","groups":[{"name":"gold"}]},{"username":"annie"}]}`,
		`POST /team/routes {"name":"team-orders","paths":["/"]}`)

	for path, want := range map[string]string{
		"/routes?search=ORDERS&sort_by=name":                                    "a-orders by-host by-path Orders",
		"/routes?search=orders&sort_by=name&sort_desc=1":                        "Orders by-path by-host a-orders",
		"/routes?search=orders&sort_by=paths":                                   "Orders by-path a-orders by-host",
		"/routes?search=orders&sort_by=name&tags=t":                             "by-host by-path",
		"/routes?sort_by=name&name_contains=orders":                             "a-orders Orders",
		"/routes?search=" + url.QueryEscape(`x\d`):                              "regex",
		"/routes?search=" + g.wantStatus(200, g.root, "GET /routes/regex").id(): "regex",
		"/routes?search=protocols":                                              "",
		"/team/routes?search=orders":                                            "team-orders",
		"/services/shop/routes?search=orders&sort_by=name":                      "by-host by-path Orders",
		"/services?sort_by=port":                                                "bank mail shop",
		"/upstreams/u/targets?sort_by=weight&search=a:":                         "a:2 a:1",
		"/consumer_groups/gold/consumers?search=ann&sort_by=username":           "anna bob",
		"/consumer_groups/empty/consumers?sort_by=username":                     "",
	} {
		for _, size := range []string{"1", "100"} {
			if got := g.allNames(g.root, path+"&size="+size); got != want {
				t.Errorf("%s in pages of %s: got %q, want %q", path, size, got, want)
			}
		}
	}

	var first rows
	g.wantStatus(200, g.root, "GET /services?sort_by=name&size=1").decode(&first)
	g.wantStatus(201, g.root, `POST /services {"name":"a-new-first","host":"h"}`)
	if got := g.allNames(g.root, first.Next); got != "mail shop" {
		t.Errorf("pages after an insert before the offset: %s", got)
	}

	g.wantStatus(400, g.root, "GET /services?sort_by=port&offset="+first.Offset).wantBody("another order")
	g.wantStatus(400, g.root, "GET /key-auths?sort_by=key").wantBody("sort_by: expected one of: id, created_at")
	g.wantStatus(400, g.root, "GET /services?sort_by=name&sort_desc=maybe").wantBody("sort_desc")
	g.wantStatus(400, g.root, "GET /services?expand=all").wantBody("expand")
}

// The list is longer than one batch of the scan, and most values of the sort field are equal.
func TestSortPagesThroughTies(t *testing.T) {
	g := newTenants(t, nil)
	const total = 1100
	services := make([]string, total)
	for i := range services {
		services[i] = fmt.Sprintf(`{"name":"s%d","host":"h","port":%d}`, i, 1+i%2)
	}
	g.wantStatus(201, g.root, `POST /config {"_format_version":"3.0","services":[`+strings.Join(services, ",")+`]}`)
	for _, query := range []string{"sort_by=port", "sort_by=port&sort_desc=true", "search=s"} {
		names := strings.Fields(g.allNames(g.root, "/services?size=400&"+query))
		slices.Sort(names)
		if n := len(names); n != total || len(slices.Compact(names)) != total {
			t.Errorf("%s: %d rows, want %d different ones", query, n, total)
		}
	}
}

func TestSearchSeesOnlyWhatTheCallerSees(t *testing.T) {
	g := newTenants(t, nil)
	observer := g.createToken(access.TokenRequest{Name: "eye", Role: access.Observer})
	g.wantStatus(201, g.root, `POST /consumers {"username":"c","custom_id":"https://u:s3cret@h"}`, `POST /consumers/c/key-auth {"key":"s3cret"}`,
		`POST /services {"name":"open","host":"h"}`, `POST /services {"name":"hidden","host":"h"}`,
		`POST /services/open/routes {"paths":["/a"]}`, `POST /services/hidden/routes {"paths":["/b"]}`)
	for _, path := range []string{"GET /key-auths?search=s3c", "GET /consumers?search=s3c"} {
		g.wantStatus(200, g.root, path).wantBody("s3cret")
		g.wantStatus(200, observer, path).wantBody(`"data":[]`)
	}
	g.wantStatus(200, g.root, "GET /routes?expand=names").wantBody(`:"open"`).wantBody(`:"hidden"`)
	g.wantStatus(200, g.root, "GET /routes").wantAbsent(`"names"`)
	denied := g.createUser("denied", allowAllRule, `"endpoint":"/services/hidden","actions":"read","negative":true`)
	g.wantStatus(200, denied, "GET /routes?expand=names").wantBody(`:"open"`).wantAbsent("hidden")
	routesOnly := g.createUser("routes", `"endpoint":"/routes","actions":"read"`)
	g.wantStatus(200, routesOnly, "GET /routes?expand=names").wantAbsent("open")
}

func TestUnhealthyTargets(t *testing.T) {
	fleet := &fakeFleet{}
	g := newTenants(t, func(o *admin.Options) { o.Fleet = fleet })
	report := nodereport.Balancer{UnhealthyTargets: []nodereport.UnhealthyTarget{{Target: "00000000-0000-4000-8000-000000000000"}}}
	for _, workspace := range []string{"team", "pay"} {
		id := g.wantStatus(201, g.root,
			"POST /"+workspace+`/upstreams {"name":"u"}`,
			"POST /"+workspace+`/upstreams/u/targets {"target":"`+workspace+`:1"}`).id()
		report.UnhealthyTargets = append(report.UnhealthyTargets, nodereport.UnhealthyTarget{Target: id, Health: "UNHEALTHY", Since: 5, Reason: "traffic"})
	}
	failing := g.wantStatus(201, g.root, `POST /pay/upstreams/u/targets {"target":"pay:2"}`).id()
	report.Failing = []nodereport.UnhealthyTarget{{Target: failing}}
	for _, state := range []nodelist.State{nodelist.Applied, nodelist.Applied, nodelist.Away} {
		fleet.nodes = append(fleet.nodes, &nodelist.NodeInfo{State: state, Report: nodereport.Report{Balancer: &report}})
	}
	g.wantStatus(200, g.root, "GET /clustering/unhealthy-targets").wantBody(`"target":"team:1"`).wantBody(`"target":"pay:1"`).
		wantBody(`"name":"u"},"workspace":"pay","health":"UNHEALTHY","since":5,"why":"traffic","detail":"","nodes":2}`).wantAbsent("00000000-0000").
		wantBody(`"failing":[{"id":"` + failing)
	g.wantStatus(200, g.team, "GET /team/clustering/unhealthy-targets").wantBody("team:1").wantAbsent("pay")
	g.wantStatus(403, g.team, "GET /clustering/unhealthy-targets", "GET /pay/clustering/unhealthy-targets")
}
