// Package impact reports the recent traffic of the routes and services that a change would touch,
// directly or through a plugin, an upstream or a target. It also asks a data plane for the effect:
// what the change would do to a sample request of each route.
package impact

import (
	"cmp"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const (
	window    = 5 * time.Minute
	maxListed = 100
	// affected is the Entry.Operation of an entity that does not change itself, but depends on one that
	// does.
	affected = "affected"

	kindRoutes, kindServices, kindUpstreams, kindTargets = "routes", "services", "upstreams", "targets"
	kindPlugins, kindFilterChains                        = "plugins", "filter_chains"
	kindRouteBackends, kindRouteMirrors                  = "route_backends", "route_mirrors"
	kindListeners                                        = "listeners"
)

// Report is the recent traffic that a change would touch. It lists the busiest routes and services
// first.
type Report struct {
	WindowSeconds int `json:"window_seconds"`
	// Requests is the total number of affected requests. It counts each request once, and includes
	// routes that are not listed.
	Requests uint64 `json:"requests"`
	// Uncounted is an upper bound on the affected requests that Requests lacks, because nodes reported them in one
	// sum with the requests of other routes.
	Uncounted uint64   `json:"uncounted,omitempty"`
	Routes    []*Entry `json:"routes"`
	Services  []*Entry `json:"services"`
}

// Entry is the traffic of a route, or of the affected routes of a service.
type Entry struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Operation string `json:"operation"`
	Requests  uint64 `json:"requests"`
	// Uncounted is like Report.Uncounted.
	Uncounted uint64 `json:"uncounted,omitempty"`
	// Rate is in requests per second.
	Rate float64 `json:"rate"`

	workspace string
}

// IsReportableChange reports whether a change can appear in a report. before is nil for a new entity.
func IsReportableChange(kind string, before []byte) bool {
	switch kind {
	case kindRoutes, kindServices:
		return before != nil
	case kindUpstreams, kindTargets, kindPlugins, kindFilterChains, kindRouteBackends, kindRouteMirrors:
		return true
	}
	return false
}

// Preview returns the Report for changes that have not been applied to tx. It includes only the
// workspaces for which visible returns true.
func Preview(tx store.Tx, metrics *traffic.Store, changes []store.Change, visible func(workspace string) bool) (*Report, error) {
	s := &scope{tx: tx, visible: visible, touched: map[targetKey]bool{}, routes: map[string]*Entry{}, services: map[string]*Entry{}}
	for i := range changes {
		if c := &changes[i]; IsReportableChange(c.Kind, c.Before) {
			s.addChangedEntity(c, c.Before)
			s.addChangedEntity(c, c.Body)
		}
	}

	requests := map[traffic.Key]uint64{}
	now := time.Now()
	sums := newOverflows(s)
	covered := metrics.Each(now.Add(-window), now.Add(time.Second), func(node string, c *traffic.Cell) {
		var n uint64
		for _, status := range c.Statuses {
			n += uint64(status.N)
		}
		requests[c.Key] += n
		sums.add(node, c.Key, n)
	})

	r := &Report{WindowSeconds: int(window.Seconds())}
	for k, n := range requests {
		if visible(k.Workspace) && s.covers(k) {
			r.Requests += n
			s.count(s.routes, kindRoutes, k.Route, n)
			s.count(s.services, kindServices, k.Service, n)
		}
	}
	r.Routes = busiestEntries(s.routes, covered)
	r.Services = busiestEntries(s.services, covered)
	sums.setUncounted(r)
	return r, s.err
}

// targetKey identifies something that a change touches: a route or service by ID, an upstream by name,
// or the global plugins of a workspace.
type targetKey struct{ kind, workspace, name string }

// links holds the fields that associate an entity with traffic.
type links struct {
	Name, Host                         string
	Route, Service, Upstream, Consumer struct{ ID string }
	Group                              struct{ ID string } `json:"consumer_group"`
	Workspace                          string              `json:"ws_id"`
}

// scope collects the routes, services and upstreams that the changes touch.
type scope struct {
	tx               store.Tx
	visible          func(string) bool
	touched          map[targetKey]bool
	routes, services map[string]*Entry
	err              error // the first failed read
}

func (s *scope) decode(body []byte) (e links) {
	if body != nil {
		s.err = cmp.Or(s.err, json.Unmarshal(body, &e))
	}
	return e
}

func (s *scope) read(kind, id string) []byte {
	body, err := s.tx.Get(kind, id)
	if !errors.Is(err, store.ErrNotFound) {
		s.err = cmp.Or(s.err, err)
	}
	return body
}

// addChangedEntity records the traffic that one version (old or new) of a changed entity applies to.
func (s *scope) addChangedEntity(c *store.Change, body []byte) {
	e := s.decode(body)
	if body == nil || !s.visible(e.Workspace) {
		return
	}

	touch := func(kind, name string) { s.touched[targetKey{kind, e.Workspace, name}] = true }
	entry := &Entry{ID: c.ID, Name: e.Name, Operation: history.Updated, workspace: e.Workspace}
	if c.Body == nil {
		entry.Operation = history.Deleted
	}

	switch {
	case c.Kind == kindRoutes:
		s.routes[c.ID] = entry
		touch(kindRoutes, c.ID)
	case c.Kind == kindServices:
		s.services[c.ID] = entry
		touch(kindServices, c.ID)
	case c.Kind == kindUpstreams:
		touch(kindUpstreams, e.Name)
	case c.Kind == kindTargets:
		touch(kindUpstreams, s.decode(s.read(kindUpstreams, e.Upstream.ID)).Name)
	case e.Route.ID != "":
		touch(kindRoutes, e.Route.ID)
	case e.Service.ID != "":
		touch(kindServices, e.Service.ID)
	case e.Consumer.ID == "" && e.Group.ID == "": // a global plugin; consumer plugins are skipped because traffic is not counted by consumer
		touch(kindPlugins, "")
	}
}

func (s *scope) covers(k traffic.Key) bool {
	has := func(kind, name string) bool { return name != "" && s.touched[targetKey{kind, k.Workspace, name}] }
	return s.touched[targetKey{kindPlugins, k.Workspace, ""}] || has(kindRoutes, k.Route) || has(kindServices, k.Service) ||
		has(kindUpstreams, s.decode(s.read(kindServices, k.Service)).Host)
}

func (s *scope) count(entries map[string]*Entry, kind, id string, n uint64) {
	if e := entries[id]; e != nil {
		e.Requests += n
	} else if body := s.read(kind, id); body != nil {
		stored := s.decode(body)
		entries[id] = &Entry{ID: id, Name: stored.Name, Operation: affected, Requests: n, workspace: stored.Workspace}
	}
}

func busiestEntries(entries map[string]*Entry, covered time.Duration) []*Entry {
	out := make([]*Entry, 0, len(entries))
	for _, e := range entries {
		e.Rate = math.Round(float64(e.Requests)/max(1, covered.Seconds())*1000) / 1000
		out = append(out, e)
	}
	slices.SortFunc(out, func(a, b *Entry) int { return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.ID, b.ID)) })
	return out[:min(len(out), maxListed)]
}
