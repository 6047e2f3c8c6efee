package admin_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestHistoryNamesReferences(t *testing.T) {
	s := newServer(t, nil)
	s.do("PUT", "/consumers/alice", asJSON, `{}`).wantStatus(200)
	s.do("PUT", "/consumer_groups/gold", asJSON, `{}`).wantStatus(200)
	s.do("POST", "/consumer_groups/gold/consumers", asJSON, `{"consumer":"alice"}`).wantStatus(201)
	added := s.position().Revision
	check := func() {
		t.Helper()
		for _, path := range []string{fmt.Sprint("/history/", added), fmt.Sprint("/history?size=1&offset=", added+1)} {
			s.do("GET", path, nil, "").wantStatus(200).wantBody(`"name":"alice"`).wantBody(`"name":"gold"`)
		}
	}
	check()
	s.do("GET", "/history?search=alice", nil, "").wantBody("consumer_group_consumers")
	s.do("GET", fmt.Sprint("/history/", added-1, "/preview?include_consumers=true"), nil, "").wantBody(`"name":"alice"`)
	s.do("DELETE", "/consumers/alice", nil, "").wantStatus(204)
	s.do("DELETE", "/consumer_groups/gold", nil, "").wantStatus(204)
	check()
}

func TestHistoryNamesNoEntityOfAnotherWorkspace(t *testing.T) {
	const id = "00000000-0000-4000-8000-000000000001"
	g := newTenants(t, nil)
	g.wantStatus(201, g.root, `POST /team/consumers {"id":"`+id+`","username":"ours"}`, `POST /team/consumers/ours/key-auth {}`)
	g.wantStatus(204, g.root, "DELETE /team/consumers/ours")
	g.wantStatus(201, g.root, `POST /pay/consumers {"id":"`+id+`","username":"theirs"}`)
	g.wantStatus(200, g.team, "GET /team/history?search=keyauth&size=1").wantBody("ours").wantAbsent("theirs")
	g.wantStatus(200, g.team, "GET /team/history?search=theirs").wantBody(`"data":[]`)
}

func TestHistoryOfAService(t *testing.T) {
	s := newServer(t, nil)
	var want int64
	for _, step := range []struct {
		request string
		affects bool
	}{
		{`PUT /services/app {"host":"pool"}`, true},
		{`PUT /services/other {"host":"elsewhere"}`, false},
		{`POST /services/app/routes {"name":"r","paths":["/r"]}`, true},
		{`POST /services/other/routes {"name":"o","paths":["/o"]}`, false},
		{`POST /routes/r/plugins {"name":"cors"}`, true},
		{`POST /routes/o/plugins {"name":"cors"}`, false},
		{`POST /services/app/plugins {"name":"cors"}`, true},
		{`PUT /consumers/alice {}`, false},
		{`POST /consumers/alice/plugins {"name":"rate-limiting","config":{"minute":1}}`, false},
		{`POST /plugins {"name":"cors"}`, true},
		{`PUT /upstreams/pool {}`, true},
		{`PUT /upstreams/elsewhere {}`, false},
		{`POST /upstreams/pool/targets {"target":"a:1"}`, true},
		{`POST /upstreams/elsewhere/targets {"target":"a:1"}`, false},
		{`DELETE /upstreams/pool/targets/a:1 `, true},
		{`PATCH /upstreams/pool {"name":"renamed"}`, true},
		{`PATCH /routes/r {"service":{"name":"other"}}`, true},
		{`PATCH /services/app {"host":"10.0.0.7"}`, true},
		{`PUT /workspaces/team {}`, false},
		{`POST /team/plugins {"name":"cors"}`, false},
	} {
		parts := strings.SplitN(step.request, " ", 3)
		before := s.position().Revision
		s.do(parts[0], parts[1], asJSON, parts[2])
		if s.position().Revision == before {
			t.Fatalf("%s changed nothing", step.request)
		}
		if step.affects {
			want = int64(s.position().Revision)
		}

		var list struct{ Data []historyBody }
		s.do("GET", "/history?service=app&size=1", nil, "").wantStatus(200).decode(&list)
		if len(list.Data) != 1 || list.Data[0].Revision != want {
			t.Errorf("after %s the latest is %+v, want revision %d", step.request, list.Data, want)
		}
	}

	s.do("GET", "/history?service=app&size=1", nil, "").wantBody("service=")
	s.do("GET", "/team/history?service=app", nil, "").wantStatus(404)
}
