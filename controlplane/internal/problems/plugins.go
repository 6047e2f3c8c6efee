package problems

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// urlSchemes lists the schemes that work for the plugins whose schemas accept any, as Kong's do.
var urlSchemes = map[string][]string{
	"http-log":      {"http", "https"},
	"zipkin":        {"http", "https"},
	"opentelemetry": {"http", "https", "grpc", "grpcs"},
}

// inspectPlugin takes a nil p for a plugin that is no longer enabled.
func (s *summary) inspectPlugin(o schema.Object, p *pdk.Plugin) {
	s.needsConsumer = o["consumer"] != nil || o["consumer_group"] != nil || o["name"] == "acl"
	switch {
	case p != nil && o["ordering"] == nil:
		s.priority = p.Priority
	case s.needsConsumer:
		s.priority = math.MinInt
	default:
		s.priority = math.MaxInt
	}
	if !s.needsConsumer && mayAuthenticate(p) {
		s.groups = []group{groupOf(loginsOn, s.scope()), groupOf(loginsIn, s.workspace)}
	}
	if p == nil {
		return
	}
	config, _ := o["config"].(schema.Object)
	field := p.Schema.Field("config")
	if field == nil {
		return
	}
	s.findIgnoredFields(p.Schema, o)
	if schemes := urlSchemes[p.Name]; schemes != nil {
		s.checkURLs(field.Fields, config, schemes)
	}
	if field.Hints == nil {
		return
	}
	for _, w := range field.Hints.Warnings {
		if applies(w, config) {
			s.report(riskyConfig, "config.%s is not set. %s", w.Unset, strings.TrimSuffix(w.Text, "."))
		}
	}
}

// scope returns the ID of the route, service or workspace that a plugin applies to.
func (s *summary) scope() string { return cmp.Or(s.route, s.service, s.workspace) }

// mayAuthenticate assumes that custom code does.
func mayAuthenticate(p *pdk.Plugin) bool {
	return p == nil || p.Role == pdk.RoleAuthentication || p.Role == pdk.RoleUndeclared || p.Name == "pre-function" || p.Name == "post-function"
}

func (s *summary) checkURLs(fields []schema.Field, config schema.Object, schemes []string) {
	for i := range fields {
		f := &fields[i]
		url, _ := config[f.Name].(string)
		if f.CheckName != "url" || url == "" || schema.IsReference(url) {
			continue
		}
		scheme, _, _ := strings.Cut(strings.ToLower(url), ":")
		if !slices.Contains(schemes, scheme) {
			s.report(unusableURL, "nothing is sent to config.%s, because its scheme is not one of %s", f.Name, strings.Join(schemes, ", "))
		}
	}
}

// applies reports whether the plugin's form would show a warning.
func applies(w schema.FieldWarning, config schema.Object) bool {
	if len(valuesAt(config, w.Unset)) > 0 {
		return false
	}
	return w.If == "" || slices.ContainsFunc(valuesAt(config, w.If), func(value string) bool {
		return len(w.Is) == 0 || slices.Contains(w.Is, value)
	})
}

// valuesAt returns the elements of a list, or a single value unless it is empty.
func valuesAt(config schema.Object, path string) []string {
	value := schema.Get(config, path)
	if list, ok := value.([]any); ok {
		return texts(list)
	}
	if value == nil || value == "" || value == false {
		return nil
	}
	return []string{fmt.Sprint(value)}
}

// hasLogin reports whether an authentication plugin of at least a priority runs for any request in a plugin's scope.
func (x *index) hasLogin(plugin *summary, priority int) bool {
	early := func(login *summary) bool { return login.priority >= priority }
	on := func(id string) bool { return slices.ContainsFunc(x.groups[groupOf(loginsOn, id)], early) }
	onService := func(s *summary) bool { return s != nil && s.service != "" && on(s.service) }
	switch {
	case on(plugin.workspace), on(plugin.scope()):
		return true
	case plugin.route != "":
		return onService(x.entities[ref{kindRoutes, plugin.route}]) || slices.ContainsFunc(x.groups[groupOf(backendsOf, plugin.route)], onService)
	case plugin.service != "":
		return slices.ContainsFunc(x.groups[groupOf(routesOf, plugin.service)], func(s *summary) bool { return on(s.route) })
	}
	return slices.ContainsFunc(x.groups[groupOf(loginsIn, plugin.workspace)], early)
}
