package query

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// PluginSummary indexes the stored plugins in memory, by name and scope. It reads them on first use, and then follows the
// change log. Like Store.ViewCached, it never waits for the network. It is safe for concurrent use.
type PluginSummary struct {
	Store store.Store

	mu sync.Mutex
	// at is the position that the maps describe, or zero if they must be rebuilt.
	at     store.Position
	counts map[string]int // by name
	// general holds the enabled plugins without a consumer or group. perConsumer holds the other enabled
	// plugins. Both maps are nil until the first call of indexByPlace.
	general     map[pluginPlace][]GeneralPlugin
	perConsumer map[pluginPlace]configsByClass
}

// pluginPlace holds IDs; "" means all routes or services.
type pluginPlace struct{ workspace, route, service string }

// GeneralPlugin describes an enabled config without a consumer or group. Route and Service are IDs, or "" for all.
type GeneralPlugin struct {
	id string

	Name, Route, Service string
	HasOrdering          bool
}

// configsByClass groups the consumer and consumer group configs of one pluginPlace.
type configsByClass map[pluginClass]instanceNames

// instanceNames maps the ID of a plugin config to its instance_name.
type instanceNames map[string]string

// pluginClass holds the fields that decide whether a config appears in a route's plugin chain, and as which step.
// Consumer and consumer group configs of the same class are counted together.
type pluginClass struct {
	Name string
	// Scope has anyCaller in place of the ID of a consumer or group.
	Scope   entity.PluginScope
	Traffic chain.Traffic
	LogOnly bool
}

const anyCaller = "any"

// RoutePlugins describes the enabled plugins whose scope includes a route.
type RoutePlugins struct {
	// General holds the IDs of those without a consumer or group.
	General []string
	// PerConsumer counts those with a consumer or group. They are not listed, because there can be one for each consumer.
	PerConsumer []PluginCount
}

// PluginCount is the number of consumer and consumer group configs of one class.
type PluginCount struct {
	pluginClass

	Count int
}

// Names returns the names of the plugins that any workspace has.
func (s *PluginSummary) Names() ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if err := s.Store.ViewCached(s.update); err != nil {
		return nil, fmt.Errorf("list plugins: %w", err)
	}
	return slices.Sorted(maps.Keys(s.counts)), nil
}

// OfRoute returns the plugins of a route with any of the services. It counts only the configs for whose ID and instance
// name isVisible is true; nil counts all.
func (s *PluginSummary) OfRoute(workspace, route string, services []string, isVisible func(id, name string) bool) (out RoutePlugins, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if err := s.indexByPlace(); err != nil {
		return out, err
	}

	places := map[pluginPlace]bool{}
	for _, service := range append([]string{""}, services...) {
		places[pluginPlace{workspace: workspace, route: route, service: service}] = true
		places[pluginPlace{workspace: workspace, service: service}] = true
	}

	for at := range places {
		for _, p := range s.general[at] {
			out.General = append(out.General, p.id)
		}
		for class, configs := range s.perConsumer[at] {
			if n := countVisible(configs, isVisible); n > 0 {
				out.PerConsumer = append(out.PerConsumer, PluginCount{class, n})
			}
		}
	}
	slices.Sort(out.General)
	return out, nil
}

// General returns the IDs of a workspace's enabled plugins that have no consumer or group, and that isWanted accepts.
func (s *PluginSummary) General(workspace string, isWanted func(GeneralPlugin) bool) (map[string]bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if err := s.indexByPlace(); err != nil {
		return nil, err
	}

	ids := map[string]bool{}
	for at, plugins := range s.general {
		for _, p := range plugins {
			if at.workspace == workspace && isWanted(p) {
				ids[p.id] = true
			}
		}
	}
	return ids, nil
}

// indexByPlace brings general and perConsumer up to date.
func (s *PluginSummary) indexByPlace() error {
	if s.general == nil {
		s.general = map[pluginPlace][]GeneralPlugin{}
		s.perConsumer = map[pluginPlace]configsByClass{}
		s.at = store.Position{}
	}
	if err := s.Store.ViewCached(s.update); err != nil {
		return fmt.Errorf("list plugins: %w", err)
	}
	return nil
}

func countVisible(configs instanceNames, isVisible func(id, name string) bool) (n int) {
	if isVisible == nil {
		return len(configs)
	}

	for id, name := range configs {
		if isVisible(id, name) {
			n++
		}
	}
	return n
}

func (s *PluginSummary) update(tx store.Tx) error {
	s.at = replayKind(tx, model.Plugins, s.at, s.remove, s.add)
	if s.at == tx.Position() {
		return nil
	}

	s.at = store.Position{}
	s.counts = map[string]int{}
	clear(s.general)
	clear(s.perConsumer)

	err := tx.List(model.Plugins, "", model.NoLimit, func(id string, body []byte) bool {
		s.add(id, body)
		return true
	})
	if err != nil {
		return err
	}

	s.at = tx.Position()
	return nil
}

func (s *PluginSummary) add(id string, body []byte) {
	s.counts[pluginName(body)]++
	if s.general == nil {
		return
	}

	o, at, class := classifyPlugin(body)
	if o["enabled"] != true {
		return
	}
	if class == (pluginClass{}) {
		s.general[at] = append(s.general[at], GeneralPlugin{strings.Clone(id), schema.GetString(o, "name"), at.route, at.service, o["ordering"] != nil})
		return
	}

	if s.perConsumer[at] == nil {
		s.perConsumer[at] = configsByClass{}
	}
	if s.perConsumer[at][class] == nil {
		s.perConsumer[at][class] = instanceNames{}
	}
	s.perConsumer[at][class][strings.Clone(id)] = schema.GetString(o, "instance_name")
}

func (s *PluginSummary) remove(id string, body []byte) {
	name := pluginName(body)
	s.counts[name]--
	if s.counts[name] == 0 {
		delete(s.counts, name)
	}
	if s.general == nil {
		return
	}

	_, at, class := classifyPlugin(body)
	s.general[at] = slices.DeleteFunc(s.general[at], func(p GeneralPlugin) bool { return p.id == id })
	if len(s.general[at]) == 0 {
		delete(s.general, at)
	}

	delete(s.perConsumer[at][class], id)
	if len(s.perConsumer[at][class]) == 0 {
		delete(s.perConsumer[at], class)
	}
	if len(s.perConsumer[at]) == 0 {
		delete(s.perConsumer, at)
	}
}

func pluginName(body []byte) string { return schema.GetString(schema.Peek(body, "name"), "name") }

// classifyPlugin returns a zero class for a plugin without a consumer or group.
func classifyPlugin(body []byte) (o schema.Object, at pluginPlace, class pluginClass) {
	o = schema.Peek(body, "name", "instance_name", "enabled", "log_only", "protocols", "ordering",
		"route", "service", "consumer", "consumer_group", schema.WorkspaceID)
	at = pluginPlace{
		workspace: schema.GetString(o, schema.WorkspaceID),
		route:     schema.GetString(o, "route.id"),
		service:   schema.GetString(o, "service.id"),
	}
	if o["consumer"] == nil && o["consumer_group"] == nil {
		return o, at, class
	}

	c := chain.DescribeStored(at, nil, o)
	if c.Scope.Consumer != "" {
		c.Scope.Consumer = anyCaller
	}
	if c.Scope.ConsumerGroup != "" {
		c.Scope.ConsumerGroup = anyCaller
	}
	return o, at, pluginClass{schema.GetString(o, "name"), c.Scope, c.Traffic, c.LogOnly}
}
