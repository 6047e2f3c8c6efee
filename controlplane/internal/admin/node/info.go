package node

import (
	"fmt"
	"net/http"
	"os"
	"runtime"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/base/version"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// addNodeInfoRoutes registers the endpoints that describe this control plane.
func (a *API) addNodeInfoRoutes() {
	a.router.Get("/", a.handleRoot)
	a.router.Get("/endpoints", func(*rest.Call) (rest.Response, error) { return rest.OK(schema.Object{"data": a.router.Paths}) })
	a.router.Get("/status", a.handleStatus)
	a.router.Get("/status/dns", func(*rest.Call) (rest.Response, error) {
		return rest.MessageResponse(http.StatusNotImplemented, "not implemented with the legacy DNS client"), nil
	})
	a.router.Get("/timers", handleTimers)
	a.router.Get("/metrics", a.handleMetrics)
	if a.o.ControlPlanes != nil {
		a.router.Get("/clustering/control-planes", a.listControlPlanes)
	}
	a.router.Get("/plugins/enabled", a.handleEnabledPlugins)
	a.addCacheRoutes()
	a.addLogLevelRoutes()
}

// handleEnabledPlugins lists the plugins' names. With extra=true it adds their summaries, categories and scopes.
func (a *API) handleEnabledPlugins(c *rest.Call) (rest.Response, error) {
	extra, err := c.WantsExtras()
	if err != nil {
		return rest.Response{}, err
	}

	available := a.o.Plugins.Available()
	names := make([]string, len(available))
	for i, p := range available {
		names[i] = p.Name
	}
	slices.Sort(names)

	body := schema.Object{"enabled_plugins": names}
	if extra {
		hints := schema.Object{}
		scopes := schema.Object{}
		for _, p := range available {
			scopes[p.Name] = scopesOf(p.Schema)
			if h := p.Schema.Field("config").Hints; h != nil {
				hints[p.Name] = schema.Object{"summary": h.Summary, "category": h.Category}
			}
		}
		body["hints"] = hints
		body["scopes"] = scopes
	}

	return rest.OK(body)
}

// scopesOf returns the fields that can limit a plugin to an entity. A plugin that refuses consumers refuses their groups too.
func scopesOf(plugin *schema.Schema) []string {
	refuses := func(name string) bool {
		f := plugin.Field(name)
		return f != nil && f.Eq != nil && *f.Eq == nil
	}
	scopes := []string{}
	for _, name := range []string{"service", "route", "consumer", "consumer_group"} {
		refused := refuses(name) || (name == "consumer_group" && refuses("consumer"))
		if !refused {
			scopes = append(scopes, name)
		}
	}
	return scopes
}

// handleRoot serves GET /, from which clients detect the version and features.
func (a *API) handleRoot(c *rest.Call) (rest.Response, error) {
	enabled, err := a.configuredPlugins(c)
	if err != nil {
		return rest.Response{}, err
	}

	available := schema.Object{}
	for _, p := range a.o.Plugins.Available() {
		v := p.Version
		if v == "" {
			v = a.o.Dialect.Version()
		}
		entry := schema.Object{"version": v, "priority": p.Priority}
		if p.Traits.CloneOf != "" {
			entry["ref"] = p.Traits.CloneOf
		}
		available[p.Name] = entry
	}

	configuration := map[string]any{}
	if a.o.Configuration != nil {
		configuration = a.o.Configuration()
	}
	loaded := schema.Object{}
	for name := range available {
		loaded[name] = true
	}
	configuration["loaded_plugins"] = loaded

	if a.o.Dialect != nil {
		// Clients of Kong Enterprise expect these.
		configuration["portal"] = false
		configuration["rbac"] = "off"
		if enforced, _ := configuration["enforce_rbac"].(bool); enforced {
			configuration["rbac"] = "on"
		}
	}

	return rest.OK(schema.Object{
		"version":        a.o.Dialect.Version(),
		"sluice_version": version.Sluice(),
		"edition":        a.o.Dialect.Edition(),
		"tagline":        "Welcome to kong",
		"hostname":       a.o.Hostname,
		"node_id":        a.o.NodeID,
		"lua_version":    runtime.Version(),
		"pids":           schema.Object{"master": os.Getpid(), "workers": []any{os.Getpid()}},
		"timers":         schema.Object{"running": runtime.NumGoroutine(), "pending": 0},
		"plugins": schema.Object{
			"available_on_server": available, "enabled_in_cluster": enabled, "disabled_on_server": schema.Object{},
		},
		"configuration": configuration,
	})
}

// configuredPlugins returns the names of the enabled plugins that any workspace has. It works while the database is down.
func (a *API) configuredPlugins(c *rest.Call) ([]string, error) {
	if a.o.Position != nil {
		if _, err := a.o.Position(); err != nil { // fetches other control planes' writes, if it can
			return nil, fmt.Errorf("read position: %w", err)
		}
	}

	stored, err := c.RootCatalog().PluginNames()
	if err != nil {
		return nil, err
	}

	names := []string{}
	for _, p := range a.o.Plugins.Available() {
		if slices.Contains(stored, p.Name) {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// handleTimers serves GET /timers in Kong's format, reporting goroutines as timers.
func handleTimers(*rest.Call) (rest.Response, error) {
	running := runtime.NumGoroutine()
	return rest.OK(schema.Object{
		"worker": schema.Object{"id": 0, "count": 1},
		"stats": schema.Object{
			"flamegraph": schema.Object{"running": "", "pending": "", "elapsed_time": ""},
			"sys":        schema.Object{"running": running, "pending": 0, "waiting": 0, "total": running, "runs": 0},
			"timers":     schema.Object{},
		},
	})
}
