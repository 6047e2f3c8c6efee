package pdktest

import (
	"context"
	"net/http"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Options configures Build and TryBuild.
type Options struct {
	Plugin *pdk.Plugin
	// Config is the plugin's config in JSON, as a user would write it. The default is {}.
	Config string
	// ID is the ID of the plugin entity. The default is a fixed UUID.
	ID string
	// Route, Service and Consumer are the entities that the config is attached to, or nil. Route and
	// Service are also set on each exchange.
	Route    *entity.Route
	Service  *entity.Service
	Consumer *entity.Consumer
	// View is the configuration that exchanges see. The default is an empty view.
	View pdk.View
	// Node is the node to build on. Set it to share state with another config. The default is a new
	// node.
	Node *Node
	// OwnRoutes serves the requests of relay.OwnRoutes. Its response is buffered. The default responds with 404.
	OwnRoutes http.Handler
	// ServiceCalls serves the requests of PostToService in the same way.
	ServiceCalls http.Handler
	// BackendID is the ID of the weighted backend that serves the requests. The default is none.
	BackendID string
}

// Plugin is a built plugin config.
type Plugin struct {
	Name   string
	Phases pdk.Phases
	Env    *Env
	Order  int

	o Options
	t testing.TB
}

var slots struct {
	sync.Mutex
	next int
}

// Config validates a config and fills in its defaults, as the Admin API does, and returns the resulting
// JSON.
func Config(p *pdk.Plugin, config string) ([]byte, error) {
	if config == "" {
		config = "{}"
	}
	o, err := schema.DecodeObject([]byte(config))
	if err != nil {
		return nil, err
	}
	kind := entity.Plugins(func(name string) (*schema.Schema, bool) { return p.Schema, name == p.Name }, nil)
	done, err := kind.Schema.Process(schema.Object{"name": p.Name, "config": o}, schema.Insert, nil)
	if err != nil {
		return nil, err
	}
	return schema.EncodeJSON(done["config"])
}

// Build validates a config, fills in its defaults and builds it. The plugin is stopped when the test
// ends. Build fails the test if the config is rejected.
func Build(t testing.TB, o Options) *Plugin {
	t.Helper()
	p, err := TryBuild(t, o)
	if err != nil {
		t.Fatalf("build %s: %v", o.Plugin.Name, err)
	}
	return p
}

// TryBuild is like Build, but returns an error if the config is rejected.
func TryBuild(t testing.TB, o Options) (*Plugin, error) {
	t.Helper()
	config, err := Config(o.Plugin, o.Config)
	if err != nil {
		return nil, err
	}

	if o.Node == nil {
		o.Node = NewNode(t)
	}
	if o.ID == "" {
		o.ID = "00000000-0000-4000-8000-000000000001"
	}
	if o.View == nil {
		o.View = NewView()
	}

	ctx, stop := context.WithCancel(context.Background())
	env := &Env{Node: o.Node, pluginID: o.ID, slots: new(int), ctx: ctx, running: new(sync.WaitGroup)}
	if o.Route != nil {
		env.routeID = o.Route.ID
	}
	if o.Service != nil {
		env.serviceID = o.Service.ID
	}
	if o.Consumer != nil {
		env.consumerID = o.Consumer.ID
	}

	// Slot numbers must be unique across the configs of a chain.
	slots.Lock()
	*env.slots = slots.next
	phases, err := o.Plugin.Instantiate(env, config)
	slots.next = *env.slots
	slots.Unlock()
	t.Cleanup(func() { stop(); env.running.Wait() })
	if err != nil {
		return nil, err
	}
	return &Plugin{Name: o.Plugin.Name, Order: o.Plugin.Priority, Phases: phases, Env: env, o: o, t: t}, nil
}
