package admin_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// healthMark is a stored manual health mark.
type healthMark struct {
	Address string `json:"address"`
	Healthy bool   `json:"healthy"`
	At      int64  `json:"at"`
	Target  struct {
		ID string `json:"id"`
	} `json:"target"`
}

// marks returns the stored marks, keyed by address.
func (s *server) marks() map[string]healthMark {
	s.t.Helper()
	out := map[string]healthMark{}
	err := s.store.View(s.t.Context(), func(tx store.Tx) error {
		return tx.List("target_marks", "", 100, func(_ string, body []byte) bool {
			var m healthMark
			if err := json.Unmarshal(body, &m); err != nil {
				s.t.Error(err)
			}
			out[m.Address] = m
			return true
		})
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

// TestHealthMarks checks that a target or address has at most one manual health mark, that a new mark
// is later than all earlier ones, and that marks are deleted with their target.
func TestHealthMarks(t *testing.T) {
	s := newServer(t, nil)
	s.do("POST", "/upstreams", asForm, "name=u").wantStatus(201)
	s.do("POST", "/upstreams/u/targets", asForm, "target=10.0.0.1:80").wantStatus(201)
	s.do("POST", "/upstreams/u/targets", asForm, "target=name.test:81").wantStatus(201)

	last := int64(0)
	put := func(path string, status int) {
		t.Helper()
		s.do("PUT", "/upstreams/u/targets/"+path, nil, "").wantStatus(status)
	}

	for i, state := range []string{"unhealthy", "healthy", "unhealthy"} {
		r := s.do("PUT", "/upstreams/u/targets/10.0.0.1:80/"+state, nil, "").wantStatus(204)
		if r.header.Get("X-Sluice-Revision") == "" {
			t.Error("the answer names no revision")
		}
		m := s.marks()
		if len(m) != 1 || m[""].Healthy != (state == "healthy") || m[""].At <= last || m[""].Target.ID == "" {
			t.Errorf("mark %d: %+v", i, m)
		}
		last = m[""].At
	}

	put("name.test:81/10.0.0.7/unhealthy", 204)
	put("name.test:81/10.0.0.7:8443/unhealthy", 204)
	put("name.test:81/%5B::1%5D:82/healthy", 204)
	put("10.0.0.1:80/10.0.0.1/healthy", 204)
	m := s.marks()
	for address, healthy := range map[string]bool{"": false, "10.0.0.7:81": false, "10.0.0.7:8443": false, "[::1]:82": true, "10.0.0.1:80": true} {
		if got, ok := m[address]; !ok || got.Healthy != healthy {
			t.Errorf("%q: %+v, there %v", address, got, ok)
		}
	}

	put("name.test:81/name.test:81/unhealthy", 204)
	put("name.test:81/name.test/healthy", 204)
	if after := s.marks(); len(after) != len(m) {
		t.Errorf("the name of a target does not stand for all of its addresses: %+v", after)
	}

	put("10.0.0.1:80/10.0.0.2:80/healthy", 404)
	put("name.test:81/nonsense/healthy", 400)
	put("nope:1/healthy", 404)
	s.do("PUT", "/upstreams/nope/targets/10.0.0.1:80/healthy", nil, "").wantStatus(404)

	// Exports do not include health marks, and loading a document keeps the marks of the targets that
	// remain.
	if doc := s.do("GET", "/config", nil, ""); strings.Contains(doc.body, "target_marks") {
		t.Error("marks are exported")
	}
	s.do("GET", "/target_marks", nil, "").wantStatus(404)

	s.do("DELETE", "/upstreams/u/targets/name.test:81", nil, "").wantStatus(204)
	if m := s.marks(); len(m) != 2 {
		t.Errorf("after its target is gone: %+v", m)
	}
}

// TestMarkWithoutDatabase checks that marks can be set in DB-less mode.
func TestMarkWithoutDatabase(t *testing.T) {
	var api catalog.API
	s := newServer(t, func(o *admin.Options) { api = o.Catalog })
	s.do("POST", "/upstreams", asForm, "name=u").wantStatus(201)
	s.do("POST", "/upstreams/u/targets", asForm, "target=10.0.0.1:80").wantStatus(201)
	other := newServer(t, func(o *admin.Options) { o.Catalog = catalog.ReadOnly(api) })
	other.do("POST", "/upstreams", asForm, "name=v").wantStatus(405)
	other.do("PUT", "/upstreams/u/targets/10.0.0.1:80/unhealthy", nil, "").wantStatus(204)
	if m := s.marks(); len(m) != 1 || m[""].Healthy {
		t.Errorf("%+v", m)
	}
}

// TestHealthOfNodes checks that each node's health includes the time and cause of its last change, and
// that the last report is used for a node that does not reply.
func TestHealthOfNodes(t *testing.T) {
	f := &fakeFleet{}
	s := newServer(t, func(o *admin.Options) { o.Fleet = f })
	s.do("POST", "/upstreams", asForm, "name=u").wantStatus(201)
	var upstream, target struct{ ID string }
	s.do("GET", "/upstreams/u", nil, "").wantStatus(200).decode(&upstream)
	s.do("POST", "/upstreams/u/targets", asForm, "target=name.test:80").wantStatus(201).decode(&target)

	f.replies = func(string, string) []pdk.NodeReply {
		return []pdk.NodeReply{{NodeID: "a", Hostname: "host-a", Result: json.RawMessage(`{"` + target.ID + `":{
			"health":"UNHEALTHY","dns":"SRV","since":1700000000,"why":"checks","detail":"2 timeouts",
			"addresses":[{"ip":"10.0.0.1","port":81,"health":"UNHEALTHY","weight":7,"since":1700000000,"why":"checks","detail":"2 timeouts"}]}}`)}}
	}
	s.do("GET", "/upstreams/u/health", nil, "").wantStatus(200).
		wantBody(`"dns":"SRV"`).wantBody(`"weight":{"available":0,"total":7,"unavailable":7}`).
		wantBody(`"nodes":[{"addresses":[{"detail":"2 timeouts","health":"UNHEALTHY","ip":"10.0.0.1","port":81,"since":1700000000,"weight":7,"why":"checks"}],"detail":"2 timeouts","health":"UNHEALTHY","hostname":"host-a","node_id":"a","since":1700000000,"why":"checks"}]`)

	f.replies = nil
	report := nodereport.Balancer{UnhealthyTargets: []nodereport.UnhealthyTarget{
		{Upstream: upstream.ID, Target: target.ID, Health: "DNS_ERROR", Since: 5, Reason: "names"}, {Upstream: "other", Target: "t", Health: "UNHEALTHY"},
	}}
	f.nodes = []*nodelist.NodeInfo{{
		Row:     nodelist.Row{ID: "b", Hostname: "host-b"},
		State:   nodelist.Away,
		Missing: true,
		Report:  nodereport.Report{Balancer: &report},
	}, {State: nodelist.Applied}}
	s.do("GET", "/upstreams/u/health", nil, "").wantStatus(200).wantBody(`"health":"HEALTHCHECKS_OFF"`).
		wantBody(`"nodes":[{"addresses":[],"health":"DNS_ERROR","hostname":"host-b","node_id":"b","reported":true,"since":5,"why":"names"}]`)

	f.nodes[0].State = nodelist.Applied
	s.do("GET", "/upstreams/u/health", nil, "").wantStatus(200).wantBody(`"health":"DNS_ERROR","id"`)
}
