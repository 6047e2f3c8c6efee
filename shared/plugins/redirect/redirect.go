// Package redirect implements the redirect plugin, which responds to requests with a redirect.
package redirect

import (
	"net/url"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the redirect plugin.
var Plugin = &pdk.Plugin{
	Name:     "redirect",
	Priority: 779,
	Role:     pdk.RolePolicy,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Traits:   trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Reads, RedirectsClient: true, Stage: trait.InStage(trait.Serve)},
}

var pluginSchema = &schema.Schema{
	Name: "redirect",
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{
				Name:     "status_code",
				Type:     schema.Integer,
				Default:  301,
				Required: true,
				Between:  []float64{100, 599},
			}.Described("Status of the redirect. Browsers cache 301 and 308, and turn a POST into a GET after 301, 302 and 303."),
			schema.URL().Named("location").AsRequired().
				Described("URL to redirect to. The request's path and query are dropped unless keep_incoming_path is set."),
			schema.Field{Name: "keep_incoming_path", Type: schema.Boolean, Default: false}.
				Described("Use the request's whole path and query in place of those in location. The route's strip_path does not apply."),
		),
	},
}

type config struct {
	StatusCode       int    `json:"status_code"`
	Location         string `json:"location"`
	KeepIncomingPath bool   `json:"keep_incoming_path"`
}

type plugin struct {
	status   int
	location string
	// origin and fragment are the parts of location around its path and query. They are set only with
	// keep_incoming_path.
	origin, fragment string
}

func build(_ pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{status: c.StatusCode, location: c.Location}
	if c.KeepIncomingPath {
		u, err := url.Parse(c.Location)
		if err != nil {
			return pdk.Phases{}, schema.Violate("config.location", "not a valid URL: "+err.Error())
		}
		p.origin = strings.TrimSuffix((&url.URL{Scheme: u.Scheme, User: u.User, Host: u.Host}).String(), "/")
		p.fragment = (&url.URL{Fragment: u.Fragment, RawFragment: u.RawFragment}).String()
	}

	serve := p.serve // bound once, so that requests do not allocate
	take := func(x *pdk.Exchange) error {
		x.Serve = serve
		return nil
	}
	return pdk.Phases{Access: take}, nil
}

var redirectBody = []byte("redirecting")

func (p *plugin) serve(x *pdk.Exchange) error {
	location := p.location
	if p.origin != "" {
		q := &x.Request
		location = x.Text.Concat(p.origin, urlpath.EscapeAsSent(q.Path, q.RawPath))
		if q.HasQuery && q.RawQuery != "" {
			location = x.Text.Concat(location, "?", q.RawQuery)
		}
		if p.fragment != "" {
			location = x.Text.Concat(location, p.fragment)
		}
	}
	x.Response.Header.Set("Location", location)
	if x.IsGRPC() {
		return x.AsConfigured().Exit(p.status, "redirecting")
	}
	return x.AsConfigured().ExitBody(p.status, "", redirectBody)
}
