package nginx

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/shared/nginxconf"
)

type directive = nginxconf.Directive

func newDirective(name string, args ...string) directive { return directive{Name: name, Args: args} }

func hasDirective(list []directive, names ...string) bool {
	return slices.ContainsFunc(list, func(d directive) bool { return slices.Contains(names, d.Name) })
}

// equalAnnotations maps directives to the annotations that do the same.
var equalAnnotations = map[string]string{
	"client_max_body_size":      "proxy-body-size",
	"proxy_connect_timeout":     "proxy-connect-timeout",
	"proxy_read_timeout":        "proxy-read-timeout",
	"proxy_send_timeout":        "proxy-send-timeout",
	"grpc_connect_timeout":      "proxy-connect-timeout",
	"grpc_read_timeout":         "proxy-read-timeout",
	"grpc_send_timeout":         "proxy-send-timeout",
	"proxy_buffering":           "proxy-buffering",
	"proxy_request_buffering":   "proxy-request-buffering",
	"proxy_next_upstream_tries": "proxy-next-upstream-tries",
	"proxy_ssl_name":            "proxy-ssl-name",
	"proxy_ssl_server_name":     "proxy-ssl-server-name",
	"proxy_buffer_size":         "proxy-buffer-size",
}

// tuning lists directives that neither route nor protect, and that only a node's settings can change.
var tuning = strings.Fields(`access_log log_not_found charset chunked_transfer_encoding client_body_buffer_size client_body_timeout
	client_header_buffer_size client_header_timeout large_client_header_buffers http2_max_field_size http2_max_header_size
	keepalive_requests keepalive_timeout send_timeout sendfile tcp_nodelay tcp_nopush server_tokens
	gzip gzip_buffers gzip_comp_level gzip_disable gzip_http_version gzip_min_length gzip_proxied gzip_types gzip_vary
	proxy_buffers proxy_busy_buffers_size proxy_max_temp_file_size proxy_socket_keepalive`)

// isImplied reports whether a directive asks for what the gateway does anyway.
func isImplied(d directive) bool {
	args := strings.ToLower(strings.Join(d.Args, " "))
	switch d.Name {
	case "proxy_set_header":
		return strings.HasPrefix(args, "connection ") || args == "upgrade $http_upgrade" || args == "upgrade websocket"
	case "add_header", "more_set_headers":
		return args == "content-length 0" || args == "content-length: 0"
	case "proxy_http_version":
		return args == "1.1"
	case "proxy_redirect", "proxy_cache":
		return args == "off"
	}
	return d.Name == "proxy_cache_bypass" || d.Name == "proxy_no_cache" || d.Name == "proxy_pass_header"
}

// parseSnippet separates the directives for the plugin, which refuses unknown ones, from settings.
func parseSnippet(text string) (directives, settings []directive, err error) {
	list, err := nginxconf.Parse(text)
	if err != nil {
		return nil, nil, err
	}
	list, err = nginxconf.Flatten(list)
	depth := 0
	for _, d := range list {
		switch {
		case d.IsBlock:
			depth++
		case d.Name == "end":
			depth--
		case d.Name == "grpc_set_header", d.Name == "grpc_hide_header":
			d.Name = "proxy" + strings.TrimPrefix(d.Name, "grpc")
		}
		switch {
		case isImplied(d):
		case slices.Contains(tuning, d.Name), depth == 0 && len(d.Args) == 1 && equalAnnotations[d.Name] != "":
			settings = append(settings, d)
		default:
			directives = append(directives, d)
		}
	}
	return directives, settings, err
}

// override changes an annotation for the rest of the reader's work. "" removes it.
func (r *reader) override(name, value string) {
	ing := *r.ing
	ing.Annotations = maps.Clone(ing.Annotations)
	ing.Annotations[Prefix+name] = value
	r.ing = &ing
	delete(r.unread, name)
}

// snippet returns the directives of a snippet, and turns its settings into annotations.
func (r *reader) snippet(name string) []directive {
	if r.text(name) == "" {
		return nil
	}
	directives, settings, err := parseSnippet(r.text(name))
	if err != nil {
		r.refuse(name, "%v", err)
	}
	tree, _ := nginxconf.Parse(r.text(name)) // refused above
	r.warnUnproxied(name, tree)
	for _, d := range settings {
		switch equal := equalAnnotations[d.Name]; {
		case equal == "", name == "auth-snippet":
			r.ignore(name, "only its directive "+d.Name+", which cannot be set for one Ingress; the others apply")
		case name == "server-snippet" && annotation(r.ing, equal) != "": // the location's value wins
		default:
			r.override(equal, annotationValue(d))
		}
	}
	return directives
}

func annotationValue(d directive) string {
	if timeout, ok := nginxconf.Duration(d.Args[0]); ok && strings.HasSuffix(d.Name, "_timeout") {
		return strconv.Itoa(int((timeout + time.Second - 1) / time.Second))
	}
	return d.Args[0]
}

// ForbidsSnippets reports whether the controller's ConfigMap turns snippets off.
func ForbidsSnippets(v *graph.View) bool { return HasConfigMap(v) && loadGlobals(v).forbidsSnippets }

// ServerSnippet is the server-snippet of a host. The zero value means none.
type ServerSnippet struct {
	// Owner is the namespace and name of its Ingress.
	Owner, Text string
}

// ServerSnippetOf returns the snippet that an Ingress has for its hosts.
func ServerSnippetOf(ing *networkingv1.Ingress) ServerSnippet {
	if text := annotation(ing, "server-snippet"); text != "" {
		return ServerSnippet{Owner: ing.Namespace + "/" + ing.Name, Text: text}
	}
	return ServerSnippet{}
}

// Responds reports whether the snippet may answer or deny a request.
func (s ServerSnippet) Responds() bool {
	list, err := s.directives()
	return err != nil || hasDirective(list, "location", "return", "rewrite", "deny")
}

func (s ServerSnippet) directives() ([]directive, error) {
	if s.Text == "" {
		return nil, nil
	}
	list, _, err := parseSnippet(s.Text)
	return list, s.blame(err)
}

func (s ServerSnippet) blame(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("annotation %sserver-snippet of Ingress %s: %w", Prefix, s.Owner, err)
}
