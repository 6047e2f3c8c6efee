package apispec

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

var defaultPorts = map[string]string{"http": "80", "https": "443", "grpc": "80", "grpcs": "443", "ws": "80", "wss": "443"}

// server is a server's URL with its variables and defaults filled in. The host of a relative URL is "".
type server struct {
	protocol, host, path string
	port                 int
}

// serverURL returns the URL of a server with the defaults of its variables.
func serverURL(s *openapi3.Server) string {
	text := s.URL
	for name, variable := range s.Variables {
		if variable != nil {
			text = strings.ReplaceAll(text, "{"+name+"}", variable.Default)
		}
	}
	return text
}

func parseServer(s *openapi3.Server, defaultProtocol string) (server, error) {
	text := serverURL(s)
	if name := pathParameter.FindString(text); name != "" {
		return server{}, fmt.Errorf("server %q: the variable %s is not defined", s.URL, name)
	}
	invalid := fmt.Errorf("server %q: expected a URL such as https://host:port/path, without a user or query", s.URL)
	u, err := url.Parse(text)
	if err != nil || u.Opaque != "" || u.User != nil || u.RawQuery != "" {
		return server{}, invalid
	}
	out := server{protocol: cmp.Or(u.Scheme, defaultProtocol, "https"), host: u.Hostname(), path: cmp.Or(u.EscapedPath(), "/")}
	port, err := strconv.ParseUint(cmp.Or(u.Port(), defaultPorts[out.protocol]), 10, 16)
	if err != nil || out.path[0] != '/' {
		return server{}, invalid
	}
	out.port = int(port)
	return out, nil
}

// shareService gives s the service of an earlier peer with the same servers, or else one of its own.
func (s *scope) shareService() {
	var urls []string
	for _, server := range s.servers {
		urls = append(urls, serverURL(cmp.Or(server, new(openapi3.Server))))
	}
	key := strings.Join(urls, "\n")
	if s.peers[key] == nil {
		s.peers[key] = s
	}
	s.serviceOwner = s.peers[key]
	s.upstreamOwner = s.serviceOwner.upstreamOwner
}

// serviceOf returns the service of a scope that owns one.
func (c *converter) serviceOf(s *scope) (object, error) {
	if s.service != nil {
		return s.service, nil
	}

	name := c.uniqueName("services", s.name)
	service := merged(s.defaults[serviceDefaults], object{"name": name})
	if c.o.Server != "" {
		for _, field := range []string{"url", "protocol", "host", "port", "path"} {
			delete(service, field)
		}
	}

	if service["url"] == nil {
		address, err := c.addressOf(s, service)
		if err != nil {
			return nil, err
		}
		service = merged(address, service)
	}

	c.addPlugins(service, merged(s.plugins, map[string]object{validator: nil}), s)
	c.add(c.out, "services", service)
	s.service = service
	return service, nil
}

// addressOf returns the fields of a service that come from the servers. given has those from extensions.
func (c *converter) addressOf(s *scope, given object) (object, error) {
	protocol, _ := given["protocol"].(string)
	listed := s.servers
	if len(listed) == 0 {
		listed = openapi3.Servers{nil}
	}

	var servers []server
	for _, from := range listed {
		parsed, err := parseServer(cmp.Or(from, new(openapi3.Server)), protocol)
		if err != nil {
			return nil, err
		}
		servers = append(servers, parsed)
	}

	first := servers[0]
	address := object{"protocol": first.protocol, "port": first.port, "path": first.path}
	switch {
	case given["host"] != nil: // an extension sets the host
	case len(servers) > 1 || s.defaults[upstreamDefaults] != nil:
		address["host"] = c.upstreamOf(s.upstreamOwner, servers)["name"]
	default:
		address["host"] = c.hostOf(first)
	}
	return address, nil
}

func (c *converter) hostOf(s server) string {
	if s.host == "" && !c.o.Mock {
		c.warn("a server has no host, so localhost is used; name one with --server")
	}
	return cmp.Or(s.host, "localhost")
}

// upstreamOf returns the upstream of a scope that owns one.
func (c *converter) upstreamOf(s *scope, servers []server) object {
	if s.upstream != nil {
		return s.upstream
	}

	name := c.uniqueName("upstreams", strings.ReplaceAll(s.name, "~", "")) + ".upstream"
	s.upstream = merged(s.defaults[upstreamDefaults], object{"name": name})
	c.add(c.out, "upstreams", s.upstream)
	if s.upstream["targets"] != nil && c.o.Server == "" {
		return s.upstream
	}

	delete(s.upstream, "targets")
	var targets []string
	for _, server := range servers {
		target := net.JoinHostPort(c.hostOf(server), strconv.Itoa(server.port))
		if server.protocol != servers[0].protocol || server.path != servers[0].path {
			c.warn("%s leaves out %s://%s%s: its scheme or path differs from the first server's", name, server.protocol, target, server.path)
		} else if !slices.Contains(targets, target) {
			targets = append(targets, target)
			c.add(s.upstream, "targets", object{"target": target})
		}
	}

	if len(targets) > 1 {
		c.warn("%s balances requests over %s; to use one server, name it with --server", name, strings.Join(targets, ", "))
	}
	return s.upstream
}
