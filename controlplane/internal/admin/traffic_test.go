package admin_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
)

type trafficBody struct {
	Window, Step int64
	Times        []int64
	Total        struct {
		Requests uint64
		Statuses map[string]uint64
		Latency  struct{ Total *struct{ P50 float64 } }
		Points   map[string][]any
	}
	Groups, Services, Routes, Nodes []struct {
		ID, Name, Workspace any
		Rest                bool
		Requests            uint64
		Service             struct{ Name any }
		Points              map[string][]any
	}
	Filter    map[string]any
	Unmatched uint64
}

func trafficCell(k traffic.Key, n uint32) traffic.Cell {
	return traffic.Cell{Key: k, Statuses: []traffic.Count{{Of: 200, N: n}}, Total: []traffic.Count{{Of: 100, N: n}}}
}

func TestTrafficByErrorRate(t *testing.T) {
	at := time.Now().Add(-10 * time.Second)
	store := traffic.New(traffic.Options{Now: func() time.Time { return at }})
	s := newServer(t, func(o *admin.Options) { o.Traffic = store })
	store.Add("n1", "n1/a", []traffic.Slice{{Sequence: 1, Length: time.Second, Cells: []traffic.Cell{
		{Key: traffic.Key{Service: "busy", Route: "a"}, Statuses: []traffic.Count{{Of: 200, N: 900}, {Of: 503, N: 9}}},
		{Key: traffic.Key{Service: "down", Route: "b"}, Statuses: []traffic.Count{{Of: 502, N: 2}}},
	}}})
	at = time.Now()
	for order, want := range map[string]string{"requests": "busy", "error_rate": "down"} {
		s.do("GET", "/clustering/traffic?top=1&sort_by="+order, nil, "").wantStatus(200).wantBody(`"services":[{"id":"` + want)
	}
	s.do("GET", "/clustering/traffic?sort_by=name", nil, "").wantStatus(400)
}

func TestTrafficOfListedEntities(t *testing.T) {
	const mended, broken, other = "00000000-0000-4000-8000-000000000001", "00000000-0000-4000-8000-000000000002", "00000000-0000-4000-8000-000000000003"
	at := time.Now().Add(-time.Minute)
	store := traffic.New(traffic.Options{Now: func() time.Time { return at }})
	s := newServer(t, func(o *admin.Options) { o.Traffic = store })
	for i, statuses := range []map[string]uint32{{mended: 502, broken: 200, other: 200}, {mended: 200, broken: 502, traffic.Overflow: 200}} {
		slice := traffic.Slice{Sequence: uint64(i + 1), Length: time.Second}
		for id, status := range statuses {
			key := traffic.Key{Service: id, Route: id}
			if id == traffic.Overflow {
				key.Service = other
			}
			slice.Cells = append(slice.Cells, traffic.Cell{Key: key, Statuses: []traffic.Count{{Of: status, N: 1}}})
		}
		store.Add("n1", "n1/a", []traffic.Slice{slice})
		at = at.Add(30 * time.Second)
	}
	for parameter, uncounted := range map[string]string{"services": "0", "routes": "1"} {
		path := "/clustering/traffic?" + parameter + "="
		s.do("GET", path+mended, nil, "").wantStatus(200).wantBody(`"error_rate":0.5,"last_error_rate":0,`).wantAbsent(broken)
		s.do("GET", path+broken, nil, "").wantBody(`"error_rate":0.5,"last_error_rate":1,`)
		s.do("GET", path+mended+","+broken, nil, "").wantBody(mended).wantBody(broken).wantAbsent(other).wantBody(`"uncounted":` + uncounted)
		s.do("GET", path+"app", nil, "").wantStatus(400)
	}
}

func TestTraffic(t *testing.T) {
	at := time.Now().Add(-10 * time.Second)
	store := traffic.New(traffic.Options{Now: func() time.Time { return at }})
	s := newServer(t, func(o *admin.Options) {
		o.Traffic = store
		o.Fleet = &fakeFleet{nodes: []*nodelist.NodeInfo{{Row: nodelist.Row{ID: "n1", Hostname: "east"}}, {Row: nodelist.Row{ID: "n2", Hostname: "west"}}}}
	})
	s.do("GET", "/clustering/traffic", nil, "").wantStatus(200).wantBody(`"groups":[]`).wantBody(`"latency":{"total":null`)

	var one, route, two, team struct{ ID string }
	s.do("POST", "/workspaces", asJSON, `{"name":"team"}`).wantStatus(201).decode(&team)
	s.do("POST", "/services", asJSON, `{"name":"one","host":"h"}`).wantStatus(201).decode(&one)
	s.do("POST", "/services/one/routes", asJSON, `{"name":"r","paths":["/r"]}`).wantStatus(201).decode(&route)
	s.do("POST", "/team/services", asJSON, `{"name":"two","host":"h"}`).wantStatus(201).decode(&two)

	store.Add("n1", "n1/a", []traffic.Slice{{Sequence: 1, Length: time.Second, Cells: []traffic.Cell{
		trafficCell(traffic.Key{Service: one.ID, Route: route.ID}, 5), trafficCell(traffic.Key{}, 1), trafficCell(traffic.Key{Route: traffic.Overflow}, 2),
	}}})
	store.Add("n2", "n2/a", []traffic.Slice{{Sequence: 1, Length: time.Second, Cells: []traffic.Cell{
		trafficCell(traffic.Key{Workspace: team.ID, Service: two.ID, Route: "gone"}, 7), trafficCell(traffic.Key{Service: one.ID, Route: route.ID}, 1),
	}}})
	at = time.Now()

	var all trafficBody
	s.do("GET", "/clustering/traffic?by=service&window=60&step=10", nil, "").wantStatus(200).decode(&all)
	if all.Total.Requests != 16 || all.Unmatched != 1 || all.Total.Statuses["2xx"] != 16 || all.Total.Latency.Total == nil || all.Step != 10 {
		t.Errorf("all of it: %+v", all)
	}
	if len(all.Times) < 6 || len(all.Total.Points["p99"]) != len(all.Times) || len(all.Groups) != 2 || len(all.Groups[0].Points["requests"]) != len(all.Times) {
		t.Errorf("points: %v, %+v", all.Times, all.Groups)
	}

	if g := all.Services[0]; g.ID != two.ID || g.Name != "two" || g.Workspace != "team" || g.Requests != 7 || g.Points != nil {
		t.Errorf("the busiest service: %+v", g)
	}
	if g := all.Routes[0]; g.ID != "gone" || g.Name != nil || g.Service.Name != "two" {
		t.Errorf("a route that is gone: %+v", g)
	}
	if g := all.Routes[1]; g.Name != "r" || g.Workspace != "default" || g.Requests != 6 {
		t.Errorf("the next route: %+v", g)
	}
	if g := all.Routes[2]; !g.Rest || g.ID != nil {
		t.Errorf("the rest: %+v", g)
	}
	if g := all.Nodes[0]; len(all.Nodes) != 2 || g.ID != "n1" || g.Name != "east" || g.Requests != 8 {
		t.Errorf("nodes: %+v", all.Nodes)
	}

	for path, want := range map[string]uint64{
		"/clustering/traffic?node=n2": 8, "/clustering/traffic?node=west": 8, "/clustering/traffic?service=one": 6, "/clustering/traffic?route=r&node=n1": 5,
		"/clustering/traffic?service=" + two.ID: 7, "/team/clustering/traffic": 7, "/default/clustering/traffic": 9, "/" + team.ID + "/clustering/traffic": 7,
		"/team/clustering/traffic?service=" + one.ID: 0,
	} {
		var got trafficBody
		s.do("GET", path, nil, "").wantStatus(200).decode(&got)
		if got.Total.Requests != want {
			t.Errorf("%s: %d requests, want %d", path, got.Total.Requests, want)
		}
	}

	for path, field := range map[string]string{
		"window=0": "window", "window=4000": "window", "step=x": "step", "window=3600&step=1": "step", "by=colour": "by", "top=0": "top", "x=1": "x",
	} {
		s.do("GET", "/clustering/traffic?"+path, nil, "").wantStatus(400).wantBody(`{"message":"` + field + ":")
	}

	s.do("GET", "/clustering/traffic?service=nobody", nil, "").wantStatus(404)
	s.do("GET", "/clustering/traffic?node=nobody", nil, "").wantStatus(404)
	s.do("GET", "/clustering/traffic?node="+nodeID, nil, "").wantStatus(200) // an unknown node id is accepted; it may have been listed earlier
	s.do("POST", "/clustering/traffic", nil, "").wantStatus(405)
}

// TestTrafficIsPerWorkspace checks that a caller bound to a workspace sees only that workspace's
// traffic.
func TestTrafficIsPerWorkspace(t *testing.T) {
	g := newAuthServer(t, func(o *admin.Options) { o.Traffic = traffic.New(traffic.Options{}) })
	all := g.createToken(access.TokenRequest{Role: access.ReadOnly})
	admins := g.createToken(access.TokenRequest{Role: access.Admin})
	for _, name := range []string{"team", "other"} {
		if w := g.send("POST", "/workspaces", admins, `{"name":"`+name+`"}`); w.Code != http.StatusCreated {
			t.Fatal(w.Body)
		}
	}
	bound := g.createToken(access.TokenRequest{Role: access.ReadOnly, Workspace: "team"})
	for _, test := range []struct {
		token, path string
		want        int
	}{
		{all, "/clustering/traffic", 200},
		{all, "/team/clustering/traffic", 200},
		{bound, "/team/clustering/traffic", 200},
		{bound, "/clustering/traffic", 403},
		{bound, "/other/clustering/traffic", 403},
		{bound, "/default/clustering/traffic", 403},
		{"", "/clustering/traffic", 401},
	} {
		if w := g.send("GET", test.path, test.token, ""); w.Code != test.want {
			t.Errorf("%s: %d %s, want %d", test.path, w.Code, w.Body, test.want)
		}
	}
}
