package proxy_test

import (
	"cmp"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	setupUsers      = plugintest.Users()
	templateHandler = plugintest.Handler
	startDirectory  = plugintest.StartDirectory
	renderHeaders   = plugintest.RenderHeaders
	renderForUsers  = plugintest.RenderForUsers
)

// runningSetup is a [plugintest.Setup] whose servers have started.
type runningSetup struct {
	upstream string // its address
	configs  map[string]string
	entities []config.Change
}

// start starts the servers of a plugin's setup. The name is "" for a route without a plugin.
func (g *secureGateway) start(t *testing.T, name string, s *plugintest.Setup) *runningSetup {
	t.Helper()
	upstream := g.startUpstream(t, "backend", s.Upstream)
	fixture := plugintest.NewFixture(t, upstream)
	peer := h2cServer(t, templateHandler(t, s.Peer))
	servers := strings.NewReplacer("$PEER", peer.Listener.Addr().String(), `"$LDAP_PORT"`, startDirectory(t))
	out := &runningSetup{upstream: upstream.String(), configs: map[string]string{}}
	if name != "" {
		out.configs[name] = servers.Replace(fixture.Expand(cmp.Or(s.Config, "{}")))
	}
	for other, text := range s.With {
		out.configs[other] = servers.Replace(fixture.Expand(text))
	}
	for kind, templates := range s.Entities {
		for _, text := range renderForUsers(t, templates) {
			o, err := schema.DecodeObject([]byte(fixture.Expand(text)))
			if err != nil {
				t.Fatal(err)
			}
			out.entities = append(out.entities, g.in(t).change(kind, o))
		}
	}
	return out
}

// changes returns the setup's entities, and new plugins with the JSON members in scope.
func (s *runningSetup) changes(g *secureGateway, scope string) []config.Change {
	g.t.Helper()
	changes := slices.Clone(s.entities)
	for _, name := range slices.Sorted(maps.Keys(s.configs)) { // so that each run gives them the same IDs
		changes = append(changes, g.put("plugins", g.next(), `"name":%q,"config":%s,%s`, name, s.configs[name], scope))
	}
	return changes
}

// startUpstream starts a server for HTTP, WebSocket and gRPC that records the arrival of each request.
func (g *secureGateway) startUpstream(t *testing.T, role string, response plugintest.Response) net.Addr {
	t.Helper()
	calls := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		var m wrapperspb.StringValue
		if err := stream.RecvMsg(&m); err != nil {
			return err
		}
		// A call arrives with its message, because a size limit passes the headers of a stream on.
		g.arrivals.Store(role+metadata.ValueFromIncomingContext(stream.Context(), "x-request-id")[0], true)
		_ = stream.RecvMsg(&m) // wait for the end of the request, at which its mirror starts
		return stream.SendMsg(&m)
	}))
	t.Cleanup(calls.Stop)

	return h2cServer(t, func(w http.ResponseWriter, r *http.Request) {
		id := r.Header.Get("X-Request-Id")
		isGRPC := r.Header.Get("Content-Type") == "application/grpc"
		if !isGRPC {
			g.arrivals.Store(role+id, true)
		}

		w.Header().Set("X-Response-To", id)
		switch {
		case r.Header.Get("Upgrade") != "":
			sockets := websocket.Server{Handler: func(c *websocket.Conn) { _, _ = io.Copy(c, c) }}
			sockets.Header = renderHeaders(t, response.Headers, r)
			sockets.ServeHTTP(w, r)
		case isGRPC:
			maps.Copy(w.Header(), renderHeaders(t, response.Headers, r))
			calls.ServeHTTP(w, r)
		default:
			_, _ = io.Copy(io.Discard, r.Body)
			templateHandler(t, response)(w, r)
		}
	}).Listener.Addr()
}
