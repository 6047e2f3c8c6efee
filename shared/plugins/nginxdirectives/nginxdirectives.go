// Package nginxdirectives implements the nginx-directives plugin, into which the Kubernetes controller
// translates the snippets of ingress-nginx. It follows nginx's phases: the server's rewrite directives,
// the choice of a location, that location's rewrite directives, access rules, and then headers.
package nginxdirectives

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the nginx-directives plugin. As in nginx, it runs after CORS and client certificates, and
// before other authentication.
var Plugin = &pdk.Plugin{
	Name:        "nginx-directives",
	Priority:    1590,
	Role:        pdk.RolePolicy,
	CallsRoutes: true,
	Schema:      pluginSchema,
	Build:       pdk.Build(build),
	Traits: trait.Plugin{
		SendsSecrets:     trait.Nowhere,
		SecretAccess:     trait.Redirects,
		HostIsServerName: true,
		NeedsCountries:   needsCountries,
		ChecksAddress:    checksAddress,
		IsQuotable:       onlyVariable.MatchString,
		Denials:          denials,
	},
}

// onlyVariable matches an argument that only names a variable. Like a vault reference, it holds no value, and an
// error must say which variable is not supported.
var onlyVariable = regexp.MustCompile(`^\$[a-z][a-z0-9_]*$`)

type plugin struct {
	config
	log              hclog.Logger
	server, location *block
	exempt           ruleIndex
	connections      *connections
	buckets          *bucketTable
	errorClient      *relay.Client
	clients          *clientVerifier // nil unless certificates are verified
	// slot holds the *request.
	slot int
}

// request is the state of one exchange.
type request struct {
	x *pdk.Exchange
	// block is the innermost block whose directives apply.
	block *block
	// uri is the decoded path, in which only "%", "?" and "#" are escaped.
	uri        string
	requestURI string
	variables  map[string]string
	captures   []string
	// rewritten is set once uri was changed, and reroute while a location has to be found for it.
	rewritten, reroute bool
	// stopped ends the rewrite directives of the current phase.
	stopped bool
	// delegated is set if another route has served the request.
	delegated bool
	// expanded counts the bytes that templates have produced.
	expanded int
	// mapDepth counts the maps that are being computed.
	mapDepth int
	err      error
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, log: env.Logger(), server: &block{context: inServer}, slot: env.Slot()}
	p.server.parent = &block{context: inHTTP}
	// Every location of ingress-nginx has its own proxy_set_header, so it inherits none.
	p.location = &block{context: inLocation, parent: p.server, proxyHeaders: []headerEdit{}}

	compiler := &compiler{declared: map[string]bool{}, maps: map[string]func(*request) string{}, zones: map[string]zoneLimit{}}
	if c.GeoIP2 {
		compiler.declareCountry()
	}
	if err := compiler.compile(p.server.parent, c.HTTP); err != nil {
		return pdk.Phases{}, schema.Violate("config.http", err.Error())
	}
	if err := compiler.compile(p.server, c.Server); err != nil {
		return pdk.Phases{}, schema.Violate("config.server", err.Error())
	}
	if err := compiler.compile(p.location, c.Location); err != nil {
		return pdk.Phases{}, schema.Violate("config.location", err.Error())
	}

	var exempt []accessRule
	for _, network := range c.ConnectionExempt {
		exempt = append(exempt, compiler.accessRule(network, true))
	}
	p.exempt = newRuleIndex(exempt)
	if err := compiler.finish(); err != nil {
		return pdk.Phases{}, schema.Violate("config.location", err.Error())
	}

	if c.ConnectionLimit > 0 && !env.Validating() {
		p.connections, _ = env.Shared("zone "+c.ConnectionZone, func() any { return &connections{open: map[client]int{}} }).(*connections)
	}
	p.buckets = openBuckets(env, c.RequestLimit, len(compiler.zones))

	if len(c.ErrorCodes) > 0 {
		if u, err := url.Parse(c.ErrorURL); err != nil || u.Scheme != "http" || u.Host == "" {
			return pdk.Phases{}, schema.Violate("config.error_url", "expected an http URL")
		}
		if !env.Validating() {
			p.errorClient, _ = env.Shared("client", func() any { return relay.New(relay.Options{Timeout: 5 * time.Second}) }).(*relay.Client)
		}
	}

	phases := pdk.Phases{Access: p.access, HeaderFilter: p.headerFilter}
	if c.VerifyClient == "" || c.VerifyClient == "off" {
		return phases, nil
	}
	phases.Vouches = certificateHeaders
	phases.ClientCertificate = &pdk.CertificateRequest{CAs: c.NamedCAs}
	var err error
	p.clients, err = newClientVerifier(c.clientConfig)
	return phases, err
}

var escapeDelimiters = strings.NewReplacer("%", "%25", "?", "%3F", "#", "%23")

func (p *plugin) requestOf(x *pdk.Exchange) *request {
	r, _ := (*x.Slot(p.slot)).(*request)
	if r == nil {
		uri, _ := decodedURI(x)
		r = &request{x: x, block: p.location, uri: escapeDelimiters.Replace(uri)}
		r.requestURI, _ = receivedURI(x)
		*x.Slot(p.slot) = r
	}
	return r
}

func (p *plugin) access(x *pdk.Exchange) error {
	err := p.checkClient(x)
	if err != nil || x.Exited() {
		return err
	}

	if p.GeoIP2 {
		if _, err := x.Country(); err != nil { // an empty variable would pass a deny list
			return x.WithReason(err.Error()).Fail(http.StatusServiceUnavailable, "")
		}
	}

	r := p.requestOf(x)
	proxied := p.rewritePhases(r)
	switch {
	case r.err != nil, x.Exited():
		return r.err
	case r.rewritten && !isSafePath(r.uri):
		return x.WithReason("the rewritten path has a dot segment").Fail(http.StatusBadRequest, "Invalid path")
	case r.reroute:
		return r.delegate()
	case !r.allowed():
		return x.WithReason("a deny directive matches the client's address").Fail(http.StatusForbidden, "Forbidden")
	case !proxied:
		return x.WithReason("the snippet's location has no backend").Fail(http.StatusNotFound, "Not found")
	}

	err = p.limitRequests(x)
	if err != nil || x.Exited() {
		return err
	}
	err = p.limitZones(r)
	if err != nil || x.Exited() {
		return err
	}
	admitted := p.admit(x)
	if !admitted {
		return x.WithReason("the client has too many requests in flight").AsConfigured().Fail(http.StatusServiceUnavailable, "")
	}

	r.setUpstreamPath()
	r.editHeaders(&x.Request.Header, r.block, func(b *block) []headerEdit { return b.inputHeaders })
	// Authentication must see the client's headers, and the gateway must not overwrite the new ones.
	x.Host().AfterAccess(r.proxyHeaders)
	x.Host().AllowHeaderSize(p.ProxyBufferSize)
	return r.err
}

// rewritePhases runs the rewrite directives of the server and of the location that it then chooses. It
// reports whether that leads to the route's service.
func (p *plugin) rewritePhases(r *request) (proxied bool) {
	resumed := r.resume()
	if !resumed {
		before := r.uri
		r.enter(p.server)
		r.reroute = r.uri != before // here even "break" is followed by the choice of a location
		r.rewritten = r.reroute
		if r.reroute || r.x.Exited() {
			return false
		}
	}

	if len(r.x.Captures.Values) > 1 {
		r.captures = r.x.Captures.Values
	}

	location := p.chooseLocation(r)
	if location.internal && !resumed {
		r.err = r.x.WithReason("the snippet's location is internal").Fail(http.StatusNotFound, "Not found")
		return false
	}

	r.enter(location)
	if location == p.location {
		return true
	}
	return p.pass(r, location)
}

func (p *plugin) headerFilter(x *pdk.Exchange) error {
	r := p.requestOf(x)
	if r.delegated || r.err != nil {
		return nil
	}
	if page := p.errorPage(r); page != nil {
		x.Response.Header.DelFunc(func(f *pdk.Field) bool { return !survivesErrorPage(f.Name) })
		r.block = p.server
		r.err = page.Exit(x)
	}
	r.setResponseHeaders()
	return r.err
}
