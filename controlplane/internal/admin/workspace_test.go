package admin_test

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
)

// names returns the names of the entities in a list response.
func (r *response) names() []string {
	r.t.Helper()
	var body struct{ Data []map[string]any }
	r.wantStatus(200).decode(&body)
	out := []string{}
	for _, o := range body.Data {
		for _, key := range []string{"name", "username"} {
			if name, ok := o[key].(string); ok {
				out = append(out, name)
			}
		}
	}
	slices.Sort(out)
	return out
}

func (r *response) wantNames(names ...string) {
	r.t.Helper()
	if got := r.names(); !slices.Equal(got, names) {
		r.t.Errorf("%s: lists %q, want %q", r.request, got, names)
	}
}

func TestWorkspaces(t *testing.T) {
	s := newServer(t, nil)
	var team struct{ ID string }
	s.do("POST", "/workspaces", asJSON, `{"name":"team","comment":"ours","meta":{"color":"#123"},"config":{"portal":false}}`).wantStatus(201).decode(&team)
	s.do("POST", "/workspaces", asJSON, `{"name":"team"}`).wantStatus(409)
	s.do("POST", "/workspaces", asJSON, `{"name":"schemas"}`).wantStatus(400).wantBody("must not be a path of the Admin API")
	s.do("GET", "/workspaces/", nil, "").wantNames("default", "team")
	s.do("GET", "/workspaces/"+team.ID, nil, "").wantStatus(200).wantBody(`"color":"#123"`)
	s.do("GET", "/team/workspaces/team", nil, "").wantStatus(200).wantBody(team.ID)
	s.do("GET", "/team/kong", nil, "").wantStatus(200).wantBody(`"version":`)
	s.do("PATCH", "/workspaces/team", asJSON, `{"name":"other"}`).wantStatus(400).wantBody("cannot rename a workspace")
	s.do("PATCH", "/workspaces/team", asJSON, `{"comment":"new"}`).wantStatus(200).wantBody(`"comment":"new"`)

	for _, prefix := range []string{"", "/default", "/team"} {
		if prefix != "/default" {
			s.do("POST", prefix+"/services", asJSON, `{"name":"s","host":"h","tags":["t`+strings.TrimPrefix(prefix, "/")+`"]}`).wantStatus(201)
			s.do("POST", prefix+"/services/s/routes", asJSON, `{"name":"r","paths":["/a"]}`).wantStatus(201)
		}
		s.do("GET", prefix+"/services", nil, "").wantNames("s")
		s.do("GET", prefix+"/services/s/routes", nil, "").wantNames("r")
		s.do("GET", prefix+"/routes/r/service", nil, "").wantStatus(200).wantBody(`"name":"s"`)
		s.do("GET", prefix+"/schemas/services", nil, "").wantStatus(200)
		s.do("HEAD", prefix+"/services", nil, "").wantStatus(200)
		s.do("OPTIONS", prefix+"/services", nil, "").wantStatus(204)
		s.do("DELETE", prefix+"/services", nil, "").wantStatus(405)
	}
	s.do("GET", "/"+team.ID+"/services/s", nil, "").wantStatus(200)
	s.do("GET", "/team/tags", nil, "").wantStatus(200).wantBody(`"tag":"tteam"`)
	s.do("GET", "/tags/tteam", nil, "").wantStatus(200).wantBody(`"data":[]`)
	s.do("GET", "/team/services?tags=tteam", nil, "").wantNames("s")
	s.do("GET", "/services?tags=tteam", nil, "").wantNames()
	var one struct{ ID string }
	s.do("GET", "/services/s", nil, "").wantStatus(200).decode(&one)
	s.do("GET", "/team/services/"+one.ID, nil, "").wantStatus(404).wantBody(`{"message":"Not found"}`)
	s.do("PUT", "/team/services/"+one.ID, asJSON, `{"host":"mine"}`).wantStatus(400).wantBody("primary key violation")
	s.do("POST", "/team/routes", asJSON, `{"paths":["/b"],"service":{"id":"`+one.ID+`"}}`).
		wantStatus(400).
		wantBody("does not reference an existing 'services' entity")
	s.do("POST", "/team/plugins", asJSON, `{"name":"key-auth"}`).wantStatus(201)
	s.do("GET", "/", nil, "").wantStatus(200).wantBody(`"enabled_in_cluster":["key-auth"]`)
	s.do("GET", "/plugins", nil, "").wantNames()

	s.do("GET", "/nobody/services", nil, "").wantStatus(404).wantBody(`{"message":"Workspace 'nobody' not found"}`)
	s.do("POST", "/no%20body/services", asJSON, `{}`).wantStatus(404).wantBody(`Workspace 'no body' not found`)
	s.do("GET", "/nobody/nothing", nil, "").wantStatus(404).wantBody(`{"message":"Not found"}`)
	s.do("GET", "/team", nil, "").wantStatus(404).wantBody(`{"message":"Not found"}`)
	s.do("GET", "/workspaces/nobody", nil, "").wantStatus(404)
	s.do("GET", "/nobody/workspaces/nobody", nil, "").wantStatus(404)

	s.do("GET", "/workspaces/team/meta", nil, "").wantStatus(200).wantBody(`"services":1`).wantBody(`"consumers":0`)
	s.do("GET", "/workspaces/nobody/meta", nil, "").wantStatus(404)
	s.do("DELETE", "/workspaces/team", nil, "").wantStatus(400).wantBody("Workspace is not empty")
	s.do("DELETE", "/workspaces/default?cascade=true", nil, "").wantStatus(400).wantBody("Cannot delete default workspace")
	s.do("DELETE", "/workspaces/team?cascade=yes", nil, "").wantStatus(400).wantBody("cascade")
	s.do("DELETE", "/workspaces/team?cascade=true", nil, "").wantStatus(204)
	s.do("GET", "/team/services", nil, "").wantStatus(404)
	s.do("GET", "/services", nil, "").wantNames("s")
	s.do("DELETE", "/workspaces/team", nil, "").wantStatus(204)
}

func TestWorkspacePages(t *testing.T) {
	s := newServer(t, nil)
	s.do("POST", "/workspaces", asJSON, `{"name":"team"}`).wantStatus(201)
	for _, name := range []string{"a", "b", "c"} {
		s.do("POST", "/team/consumers", asJSON, `{"username":"`+name+`"}`).wantStatus(201)
		s.do("POST", "/consumers", asJSON, `{"username":"`+name+`"}`).wantStatus(201)
	}
	var names []string
	for next := "/team/consumers?size=1"; next != ""; {
		r := s.do("GET", next, nil, "")
		names = append(names, r.names()...)
		var page struct{ Next string }
		r.decode(&page)
		if next = page.Next; next != "" && !strings.HasPrefix(next, "/team/consumers?") {
			t.Fatalf("the next page is %s", next)
		}
	}
	slices.Sort(names)
	if !slices.Equal(names, []string{"a", "b", "c"}) {
		t.Errorf("pages have %q", names)
	}
}

func TestConsumerGroups(t *testing.T) {
	s := newServer(t, nil)
	var gold, luka struct{ ID string }
	s.do("POST", "/consumer_groups", asJSON, `{"name":"gold","tags":["t"]}`).wantStatus(201).wantBody(`"updated_at":`).decode(&gold)
	s.do("POST", "/consumer_groups", asForm, "name=silver").wantStatus(201)
	s.do("POST", "/consumer_groups", asJSON, `{}`).wantStatus(400).wantBody("name: required field missing")
	s.do("POST", "/consumers", asJSON, `{"username":"luka"}`).wantStatus(201).decode(&luka)
	s.do("POST", "/consumers", asJSON, `{"username":"ana"}`).wantStatus(201)

	s.do("POST", "/consumer_groups/gold/consumers", asJSON, `{"consumer":"luka"}`).wantStatus(201).
		wantBody(`{"consumer_group":{`).wantBody(`"consumers":[{`).wantBody(luka.ID)
	s.do("POST", "/consumer_groups/gold/consumers", asJSON, `{"consumer":"`+luka.ID+`"}`).wantStatus(409).wantBody("UNIQUE violation")
	s.do("POST", "/consumer_groups/gold/consumers", asJSON, `{"consumer":"nobody"}`).wantStatus(404)
	s.do("POST", "/consumer_groups/gold/consumers", asJSON, `{}`).wantStatus(400).wantBody("consumer: required field missing")
	s.do("POST", "/consumer_groups/gold/consumers", asJSON, `{"consumer":7}`).wantStatus(400).wantBody("consumer: expected a string")
	s.do("POST", "/consumer_groups/none/consumers", asJSON, `{"consumer":"luka"}`).wantStatus(404)
	s.do("POST", "/consumers/luka/consumer_groups", asForm, "group=silver").wantStatus(201).
		wantBody(`"consumer":{`).wantBody(`"consumer_groups":[{`)
	s.do("POST", "/consumers/ana/consumer_groups", asJSON, `{"group":"`+gold.ID+`"}`).wantStatus(201)

	s.do("GET", "/consumer_groups", nil, "").wantNames("gold", "silver")
	s.do("GET", "/consumer_groups?tags=t", nil, "").wantNames("gold")
	s.do("GET", "/consumer_groups/gold/consumers", nil, "").wantNames("ana", "luka")
	s.do("GET", "/consumers/luka/consumer_groups", nil, "").wantNames("gold", "silver")
	s.do("GET", "/consumer_groups/gold/consumers?size=0", nil, "").wantStatus(400)
	var page struct {
		Next string
		Data []struct{ ID string }
	}
	s.do("GET", "/consumer_groups/gold/consumers?size=1", nil, "").wantStatus(200).decode(&page)
	if len(page.Data) != 1 || page.Next == "" {
		t.Errorf("a page of one: %+v", page)
	}
	s.do("GET", "/consumer_groups/gold/consumers/luka", nil, "").wantStatus(200).wantBody(luka.ID)
	s.do("GET", "/consumers/ana/consumer_groups/silver", nil, "").wantStatus(404)
	var shown struct {
		Group     struct{ Name string } `json:"consumer_group"`
		Consumers []struct{ Username string }
	}
	s.do("GET", "/consumer_groups/gold", nil, "").wantStatus(200).decode(&shown)
	if shown.Group.Name != "gold" || len(shown.Consumers) != 2 {
		t.Errorf("got %+v", shown)
	}
	if r := s.do("GET", "/consumer_groups/gold?list_consumers=false", nil, "").wantStatus(200); strings.Contains(r.body, "luka") {
		t.Errorf("got %s", r.body)
	}
	s.do("GET", "/consumer_groups/gold?list_consumers=maybe", nil, "").wantStatus(400).wantBody("list_consumers")
	s.do("PATCH", "/consumer_groups/gold", asJSON, `{"tags":["u"]}`).wantStatus(200).wantBody(`"tags":["u"]`)
	s.do("PUT", "/consumer_groups/bronze", asJSON, `{}`).wantStatus(200).wantBody(`"name":"bronze"`)

	var plugin struct{ ID string }
	s.do("POST", "/consumer_groups/gold/plugins", asJSON, `{"name":"rate-limiting","config":{"minute":9}}`).wantStatus(201).wantBody(gold.ID).decode(&plugin)
	s.do("POST", "/consumer_groups/gold/plugins", asJSON, `{"name":"key-auth"}`).wantStatus(400).wantBody("consumer_group: value must be null")
	s.do("POST", "/plugins", asJSON, `{"name":"cors","consumer_group":{"name":"gold"}}`).wantStatus(400).wantBody("consumer_group: value must be null")
	s.do("GET", "/consumer_groups/gold/plugins", nil, "").wantNames("rate-limiting")
	s.do("GET", "/plugins/"+plugin.ID+"/consumer_group", nil, "").wantStatus(200).wantBody("gold")
	if r := s.do("POST", "/plugins", asJSON, `{"name":"rate-limiting","config":{"minute":9}}`).wantStatus(201); strings.Contains(r.body, "consumer_group") {
		t.Errorf("a plugin of no group says %s", r.body)
	}

	s.do("DELETE", "/consumer_groups/gold/consumers/luka", nil, "").wantStatus(204)
	s.do("DELETE", "/consumer_groups/gold/consumers/luka", nil, "").wantStatus(404)
	s.do("DELETE", "/consumers/luka/consumer_groups/"+url.PathEscape("silver"), nil, "").wantStatus(204)
	s.do("GET", "/consumers/luka/consumer_groups", nil, "").wantNames()
	s.do("DELETE", "/consumers/ana/consumer_groups", nil, "").wantStatus(204)
	s.do("POST", "/consumer_groups/gold/consumers", asJSON, `{"consumer":"luka"}`).wantStatus(201)
	s.do("DELETE", "/consumer_groups/gold/consumers", nil, "").wantStatus(204)
	s.do("DELETE", "/consumer_groups/none/consumers", nil, "").wantStatus(404)
	s.do("GET", "/consumer_groups/gold/consumers", nil, "").wantNames()
	s.do("DELETE", "/consumer_groups/gold", nil, "").wantStatus(204)
	s.do("GET", "/plugins/"+plugin.ID, nil, "").wantStatus(404)
}

func TestConsumerGroupsStayInTheirWorkspace(t *testing.T) {
	s := newServer(t, nil)
	s.do("POST", "/workspaces", asJSON, `{"name":"team"}`).wantStatus(201)
	s.do("POST", "/consumers", asJSON, `{"username":"luka"}`).wantStatus(201)
	s.do("POST", "/team/consumer_groups", asJSON, `{"name":"gold"}`).wantStatus(201)
	s.do("POST", "/team/consumer_groups/gold/consumers", asJSON, `{"consumer":"luka"}`).wantStatus(404)
	s.do("GET", "/consumer_groups", nil, "").wantNames()
}

func TestReadOnlyMemberships(t *testing.T) {
	s := newServer(t, func(o *admin.Options) {
		c := o.Catalog.(*catalog.Catalog)
		for kind, e := range map[string]map[string]any{"consumers": {"username": "luka"}, "consumer_groups": {"name": "gold"}} {
			if _, err := c.Insert(t.Context(), o.Kinds.ByKind(kind), e); err != nil {
				t.Fatal(err)
			}
		}
		o.Catalog = catalog.ReadOnly(c)
	})
	s.do("POST", "/consumer_groups/gold/consumers", asJSON, `{"consumer":"luka"}`).wantStatus(405)
	s.do("DELETE", "/consumer_groups/gold/consumers", nil, "").wantStatus(405)
	s.do("DELETE", "/workspaces/team", nil, "").wantStatus(405)
	s.do("POST", "/workspaces", asJSON, `{"name":"team"}`).wantStatus(405)
}
