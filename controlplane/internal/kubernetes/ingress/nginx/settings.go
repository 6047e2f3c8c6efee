package nginx

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var challengePath = regexp.MustCompile(`^/\.well-known/acme-challenge(/[\w-]*)?$`)

// IsChallenge reports whether the path of a rule is that of ACME's HTTP-01 challenges, or of one token.
// It is exempt from authentication and from the redirect to HTTPS, as it is by default in ingress-nginx,
// so that a host can get its first certificate. It must be matched literally and is never rewritten, so
// that it leads nowhere else.
func IsChallenge(path string) bool { return challengePath.MatchString(path) }

// Settings holds what the annotations of one Ingress ask for.
type Settings struct {
	Backend    backend.Options
	Directives *Directives
	// AppRoot is the path that requests for "/" are redirected to, or "".
	AppRoot string
	// RedirectWWW redirects from each host with "www." added or removed.
	RedirectWWW bool
	// Passthrough is nil unless ssl-passthrough applies.
	Passthrough *Passthrough
	// BackendExpectsTLS is set by ssl-passthrough, even where that does not apply.
	BackendExpectsTLS bool

	sslRedirect, forceSSLRedirect bool
	sslRedirectStatus             int
	rewriteTarget, upstreamHost   string
	// fields and filters apply to every route.
	fields, filters schema.Object
	// plugins apply to every route. Routes for ACME challenges also get sourceRanges; the other routes also get access.
	plugins, sourceRanges, access []graph.Entity
}

// Parse reads the annotations of an Ingress that is not a canary. nginxClass selects ingress-nginx's
// defaults. After an error, the Ingress must refuse all requests.
func Parse(v *graph.View, ing *networkingv1.Ingress, nginxClass bool) (*Settings, error) {
	r := newReader(v, ing)
	r.inherit()
	return r.settings(nginxClass)
}

func (r *reader) settings(nginxClass bool) (*Settings, error) {
	r.nginxClass = nginxClass
	firewall := r.firewall()
	r.dropImplied()
	if nginxClass {
		r.dropInert()
	}

	directives := r.directives()
	s := &Settings{
		Directives:       directives,
		Backend:          r.backendOptions(),
		AppRoot:          r.text("app-root"),
		RedirectWWW:      r.boolean("from-to-www-redirect", false),
		sslRedirect:      r.boolean("ssl-redirect", nginxClass),
		forceSSLRedirect: r.boolean("force-ssl-redirect", false),
		rewriteTarget:    r.text("rewrite-target"),
		upstreamHost:     r.text("upstream-vhost"),
		fields:           schema.Object{},
		filters:          schema.Object{},
		sourceRanges:     r.sourceRanges(),
		plugins:          slices.Concat(r.cors(), r.bodySize(), r.rateLimit(directives), firewall),
	}
	s.sslRedirectStatus = cmp.Or(r.globals.redirectStatus, http.StatusPermanentRedirect)

	// UsesRegex, Aliases and IsCanary read these.
	r.boolean("use-regex", false)
	r.text("server-alias")
	if canary := r.text("canary"); canary != "" && !strings.EqualFold(canary, "false") {
		r.refuse("canary", `expected "true" or "false"`)
	}

	if s.upstreamHost == "$host" || s.upstreamHost == "$http_host" {
		s.upstreamHost = ""
	}
	for _, pair := range [][2]string{{"proxy-request-buffering", "request_buffering"}, {"proxy-buffering", "response_buffering"}} {
		if value := annotation(r.ing, pair[0]); value == "on" || value == "off" {
			s.fields[pair[1]] = r.text(pair[0]) == "on"
		}
	}

	r.headers(s)
	r.access(s)
	s.Passthrough = r.passthrough(s)
	r.redirect(s)
	return s, r.finish()
}

// DropLogOnly removes a plugin that refuses no request, and reports whether there was one.
func (s *Settings) DropLogOnly(name string) bool {
	before := len(s.plugins)
	s.plugins = slices.DeleteFunc(s.plugins, func(e graph.Entity) bool { return e.Fields["name"] == name && isLogOnly(e) })
	return len(s.plugins) < before
}

// UsesRegex reports whether an Ingress turns all paths of its hosts into regular expressions, including
// those of other Ingresses.
func UsesRegex(ing *networkingv1.Ingress, path string) bool {
	target := annotation(ing, "rewrite-target")
	rewrites := target != "" && target != path
	return isTrue(annotation(ing, "use-regex")) || rewrites
}

// RedirectsWWW returns Settings.RedirectWWW without parsing the other annotations.
func RedirectsWWW(ing *networkingv1.Ingress) bool {
	return isTrue(annotation(ing, "from-to-www-redirect"))
}

// Aliases returns the further names that an Ingress gives to its hosts.
func Aliases(ing *networkingv1.Ingress) []string {
	return strings.Fields(strings.ToLower(strings.ReplaceAll(annotation(ing, "server-alias"), ",", " ")))
}

func (r *reader) headers(s *Settings) {
	set := func(filter string, headers map[string]string) {
		var list []any
		for _, name := range slices.Sorted(maps.Keys(headers)) {
			list = append(list, schema.Object{"name": name, "value": strings.TrimSpace(headers[name])})
		}
		if list != nil {
			s.filters[filter] = schema.Object{"set": list}
		}
	}
	set("response_headers", r.configMap("custom-headers"))
	if value := r.text("x-forwarded-prefix"); strings.Contains(value, "$") {
		r.ignore("x-forwarded-prefix", "variables are not supported")
	} else if value != "" {
		set("request_headers", map[string]string{"X-Forwarded-Prefix": value})
	}
}

// redirect reads a redirect to a fixed URL, which may end with $request_uri.
func (r *reader) redirect(s *Settings) {
	name := "temporal-redirect"
	status := http.StatusFound
	if r.text(name) == "" {
		name = "permanent-redirect"
		status = http.StatusMovedPermanently
	}
	if r.text(name) == "" {
		return
	}

	status = r.number(name+"-code", http.StatusMultipleChoices, http.StatusPermanentRedirect, status)
	if r.nginxClass && len(s.access) > 0 {
		r.v.Warn(r.ref(), "IgnoredAnnotation",
			"%s redirects only clients that pass authentication and the source ranges; ingress-nginx redirects all", r.describe(name))
	}

	location, keepPath := strings.CutSuffix(r.text(name), "$request_uri")
	u, err := url.Parse(location)
	isFixedURL := err == nil && u.Host != "" && !strings.Contains(location, "$")
	switch {
	case !isFixedURL, keepPath && u.RawQuery != "":
		r.refuse(name, "expected an absolute URL without variables, except for $request_uri at the end of its path")
	case keepPath && strings.Trim(u.Path, "/") != "":
		redirect := redirectTo(u, status)
		redirect["prefix"] = "/"
		redirect["replace_prefix"] = u.EscapedPath()
		s.filters["redirect"] = redirect
	default:
		s.plugins = append(s.plugins, plugin("redirect", schema.Object{"status_code": int64(status), "location": location, "keep_incoming_path": keepPath}))
	}
}

// Location is one path of an Ingress on one host.
type Location struct {
	// Host is the rule's host, or "". It is never an alias, which another Ingress may have added.
	Host string
	// Path is as written in the Ingress, or "" for a default backend.
	Path string
	// TLS reports whether an Ingress enables TLS for the host.
	TLS bool
}

var bracedGroup = regexp.MustCompile(`\$\{(\d)\}`)

// Apply sets the fields of a location's route, and returns the route's plugins.
func (s *Settings) Apply(l Location, fields schema.Object) (plugins []graph.Entity, err error) {
	maps.Copy(fields, s.fields)
	filters := schema.Clone(s.filters)
	rewrite := schema.Object{}
	if s.upstreamHost != "" {
		rewrite["host"] = s.upstreamHost
	}
	switch target := bracedGroup.ReplaceAllString(s.rewriteTarget, "$$$1"); {
	case target == "", l.Path == "", target == l.Path, IsChallenge(l.Path), filters["redirect"] != nil:
	case strings.HasPrefix(target, "http://"), strings.HasPrefix(target, "https://"):
		if filters["redirect"], err = rewriteAsRedirect(l.Path, target); err != nil {
			return nil, err
		}
	default:
		rewrite["regex"] = "(?i)^(?:" + l.Path + ")"
		rewrite["substitution"] = target
	}
	if len(rewrite) > 0 && filters["redirect"] == nil {
		filters["rewrite"] = rewrite
	}
	if len(filters) > 0 {
		fields["filters"] = filters
	}

	if IsChallenge(l.Path) {
		return slices.Concat(s.sourceRanges, s.plugins), nil
	}

	needsHTTPS := s.forceSSLRedirect || (s.sslRedirect && l.TLS)
	if needsHTTPS && !s.Directives.globals.noRedirect.covers(l.Path) {
		fields["protocols"] = kong.Array([]string{"https"})
		fields["https_redirect_status_code"] = int64(s.sslRedirectStatus)
	}

	if s.Directives.globals.noAuth.covers(l.Path) {
		return slices.Concat(s.sourceRanges, s.plugins), nil
	}
	for _, e := range slices.Concat(s.access, s.plugins) {
		plugins = append(plugins, withHost(e, l.Host))
	}
	return plugins, nil
}
