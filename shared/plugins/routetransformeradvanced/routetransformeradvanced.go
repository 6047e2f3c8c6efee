// Package routetransformeradvanced implements the route-transformer-advanced plugin, which sets the
// upstream host, port and path from templates.
package routetransformeradvanced

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/template"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const pluginName = "route-transformer-advanced"

// Plugin is the route-transformer-advanced plugin.
var Plugin = &pdk.Plugin{
	Name:         pluginName,
	Priority:     780,
	Role:         pdk.RolePolicy,
	NeverRefuses: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Traits: trait.Plugin{
		SendsSecrets:     trait.ToService,
		ReachesOnlyByLua: true,
		SecretAccess:     trait.Redirects,
	},
}

var pluginSchema = &schema.Schema{
	Name:      pluginName,
	Normalize: template.CheckSize,
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		template.WithClaims(schema.PluginConfig(
			routeField("path"), routeField("host"), routeField("port"),
			schema.Field{Name: "escape_path", Type: schema.Boolean, Default: false}.
				Described("Also escapes percent signs. Characters that a URL cannot hold are always escaped."),
		)).With(schema.Public, "host port").With(schema.PublicURL, "path"),
	},
}

func routeField(name string) schema.Field {
	return schema.Field{Name: name, Type: schema.String, Check: template.Check, CheckName: "template"}.
		Described("Template for the "+name+" of the upstream request. An empty result changes nothing.").
		ReachingWhen(schema.ReachEnvironment|schema.ReachAllTraffic, func(config schema.Object) bool { return template.RunsLua(config[name]) })
}

type config struct {
	Path       string `json:"path"`
	Host       string `json:"host"`
	Port       string `json:"port"`
	EscapePath bool   `json:"escape_path"`
}

type router struct {
	path       template.Path
	host, port *template.Template
	script     *kit.Function
	claims     []string
}

var hostPattern = regexp.MustCompile(`^([\w.-]*|\[[[:xdigit:]:.]+\])$`)

func build(env pdk.Env, c config) (pdk.Phases, error) {
	if !template.HasExpression(c.Host) && !hostPattern.MatchString(c.Host) {
		return pdk.Phases{}, schema.Violate("config.host", "invalid host")
	}
	if _, ok := parsePort(c.Port); !ok && !template.HasExpression(c.Port) {
		return pdk.Phases{}, schema.Violate("config.port", "invalid port")
	}

	var scripts []string
	path, pathErr := template.ParsePath(c.Path, &scripts)
	path.EscapePercent = c.EscapePath
	host, hostErr := template.Parse(c.Host, &scripts)
	port, portErr := template.Parse(c.Port, &scripts)
	r := &router{path: path, host: host, port: port}

	err := cmp.Or(pathErr, hostErr, portErr)
	if err == nil && len(scripts) > 0 {
		r.script, err = kit.Compile(env, pluginName, "template", template.LuaChunk(scripts))
	}
	if err != nil {
		return pdk.Phases{}, fmt.Errorf("compile templates: %w", err)
	}

	r.claims = slices.Concat(path.Claims(), host.Claims(), port.Claims())
	return pdk.Phases{Access: r.access, Predict: r.predict, Claims: r.claims}, nil
}

// parsePort accepts the empty text, for which it returns 0.
func parsePort(text string) (int, bool) {
	if text == "" {
		return 0, true
	}
	port, err := strconv.ParseUint(text, 10, 16)
	return int(port), err == nil && port > 0
}

func (r *router) access(x *pdk.Exchange) error {
	s := template.NewScope()
	defer s.Release()
	if err := s.Load(x, true, r.script); err != nil {
		return err
	}
	if r.host.LacksClaim(s) || r.port.LacksClaim(s) {
		return template.RefuseWithoutClaim(x)
	}

	host := r.host.Value(s)
	port, ok := parsePort(r.port.Value(s))
	if !ok || !hostPattern.MatchString(host) {
		return x.Exit(400, "invalid upstream host or port")
	}
	x.Upstream.Host = cmp.Or(host, x.Upstream.Host)
	x.Upstream.Port = cmp.Or(port, x.Upstream.Port)
	return r.path.Apply(s)
}

func (r *router) predict(x *pdk.Exchange) (caveat string) {
	if r.script != nil {
		return "its Lua templates can choose another backend"
	}
	if len(r.claims) > 0 {
		return "its templates choose the backend by the claims of a token"
	}
	if err := r.access(x); err != nil {
		return "its templates fail for this request"
	}
	return ""
}
