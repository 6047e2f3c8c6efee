package nginx

import (
	"cmp"
	"slices"
	"strings"
)

// inertDefinitions do nothing until another directive names them, which is then reported or refused.
var inertDefinitions = namesOf(`upstream log_format limit_conn_zone proxy_cache_path split_clients geoip2 geoip2_* geoip_*`)

// takeDefinitions reads the variables and servers of the http-snippet, and returns its other directives.
func (r *reader) takeDefinitions(tree []directive) (rest []directive) {
	definitions := map[string]directive{}
	r.globals.snippets.definitions = definitions
	var servers []directive
	for _, d := range tree {
		switch {
		case (d.Name == "map" || d.Name == "geo") && len(d.Args) > 0:
			definitions[strings.ToLower(strings.TrimPrefix(d.Args[len(d.Args)-1], "$"))] = flatDefinition(d)
		case d.Name == "limit_req_zone":
			definitions[zoneOf(d)] = d
		case d.Name == "server" && d.IsBlock:
			servers = append(servers, d)
		case d.Name == "geoip2" && r.v.Config().GeoIP:
			refuseRedefinedCountry(d.Block, definitions)
		case !inertDefinitions.has(d.Name):
			rest = append(rest, d)
		}
	}

	for _, d := range servers {
		r.ownServer(d.Block)
	}
	return rest
}

// zoneOf returns a directive's "zone=NAME", without a size.
func zoneOf(d directive) string {
	for _, arg := range d.Args {
		if zone, _, _ := strings.Cut(arg, ":"); strings.HasPrefix(zone, "zone=") {
			return zone
		}
	}
	return "zone="
}

// flatDefinition returns a map or geo as the plugin takes it. One with a parameter such as "hostnames"
// becomes a directive that the plugin refuses by that name.
func flatDefinition(d directive) directive {
	flat := newDirective(d.Name, slices.Clone(d.Args)...)
	if d.Name == "geo" && len(d.Args) == 1 {
		flat.Args = []string{"$remote_addr", d.Args[0]}
	}
	for _, entry := range d.Block {
		if len(entry.Args) != 1 || entry.Name == "include" {
			return newDirective(d.Name + " with " + entry.Name)
		}
		flat.Args = append(flat.Args, entry.Name, entry.Args[0])
	}
	return flat
}

// ingressPorts are those on which ingress-nginx and, by default, the data planes serve Ingresses.
var ingressPorts = []string{"80", "443", "8000", "8443"}

// ownServer reads a server block. It is served if it has a port to itself, and one response for all requests.
func (r *reader) ownServer(block []directive) {
	var ports, hosts []string
	var body []directive
	for _, d := range block {
		switch {
		case d.Name == "listen" && len(d.Args) > 0:
			ports = append(ports, d.Args[0][strings.LastIndex(d.Args[0], ":")+1:])
		case d.Name == "server_name":
			hosts = append(hosts, d.Args...)
		case d.Name == "location" && d.Raw == "/":
			body = append(body, d.Block...)
		case !tuningDirectives.has(d.Name):
			body = append(body, d)
		}
	}
	if ports == nil {
		ports = []string{"80"}
	}

	g := &r.globals.snippets
	for _, port := range slices.Compact(ports) {
		if len(body) == 1 && body[0].Name == "return" && !slices.Contains(ingressPorts, port) {
			condition := directive{Name: "if", Args: []string{"($server_port", "=", port + ")"}, IsBlock: true, Block: body}
			condition.Raw = strings.Join(condition.Args, " ")
			r.addSnippet("http-snippet", &g.ports, []directive{condition})
			continue
		}
		if port == "80" || port == "443" {
			g.hosts = append(g.hosts, hosts...)
		}
		r.ignore("http-snippet", "only its server on port "+port+", which is not served; the others apply")
	}
}

// takeRealIP turns the directives of nginx's realip module into the keys that do the same, and returns the
// others. With the PROXY protocol there are no equivalent keys, so the directives stay and are refused.
func (r *reader) takeRealIP(key string, tree []directive) (rest []directive) {
	values := map[string][]string{}
	for _, d := range tree {
		if d.Name == "set_real_ip_from" || d.Name == "real_ip_header" || d.Name == "real_ip_recursive" {
			values[d.Name] = append(values[d.Name], d.Args...)
		} else {
			rest = append(rest, d)
		}
	}

	header := strings.Join(values["real_ip_header"], " ")
	if len(values) == 0 || header == "proxy_protocol" || isTrue(annotation(r.ing, "use-proxy-protocol")) {
		return tree
	}

	ranges := values["set_real_ip_from"]
	switch enabled := isTrue(annotation(r.ing, "enable-real-ip")) || isTrue(annotation(r.ing, "use-forwarded-headers")); {
	case !enabled && ranges == nil: // no peer is trusted
		r.ignore(key, "only its real IP directives, which lack set_real_ip_from; the others apply")
		return rest
	case !enabled:
		header = cmp.Or(header, "X-Real-IP")
		values["real_ip_recursive"] = append(values["real_ip_recursive"], "off")
	case key == "http-snippet" || ranges == nil: // a server's own ranges replace those of the http block
		ranges = append(ranges, cmp.Or(annotation(r.ing, "proxy-real-ip-cidr"), "0.0.0.0/0"))
	}

	header = cmp.Or(header, annotation(r.ing, "forwarded-for-header"), "X-Forwarded-For")
	if slices.Index(values["real_ip_recursive"], "off") == 0 && strings.EqualFold(header, "X-Forwarded-For") {
		return tree // the keys imply real_ip_recursive, which would trust more addresses of the header
	}

	r.override("enable-real-ip", "true")
	r.override("proxy-real-ip-cidr", strings.Join(ranges, ","))
	r.override("forwarded-for-header", header)
	return rest
}
