package proxy_test

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/asn1"
	"encoding/base64"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/template"

	"golang.org/x/net/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/sluice-gateway/sluice/dataplane/internal/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/testnet"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var setupUsers = map[string]string{"alice": numberedID(1), "bob": numberedID(2)}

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
	for name, text := range s.configs {
		changes = append(changes, g.put("plugins", g.next(), `"name":%q,"config":%s,%s`, name, text, scope))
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

func templateHandler(t *testing.T, response plugintest.Response) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body := renderTemplate(t, cmp.Or(response.Body, "{}"), r)
		status, err := strconv.Atoi(cmp.Or(renderTemplate(t, response.Status, r), "200"))
		if err != nil {
			t.Error(err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		maps.Copy(w.Header(), renderHeaders(t, response.Headers, r))
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// startDirectory starts an LDAP server that accepts every bind and finds no entry.
func startDirectory(t *testing.T) (port string) {
	l := testnet.Listen(t)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go serveDirectory(c)
		}
	}()
	return strings.TrimPrefix(l.Addr().String(), "127.0.0.1:")
}

func serveDirectory(c net.Conn) {
	defer func() { _ = c.Close() }()
	responseTags := map[int]int{0: 1, 3: 5} // of bind and search, in RFC 4511
	success := []byte{asn1.TagEnum, 1, 0, asn1.TagOctetString, 0, asn1.TagOctetString, 0}
	for b := make([]byte, 1024); ; {
		var message struct {
			ID        int
			Operation asn1.RawValue
		}
		n, _ := c.Read(b)
		if _, err := asn1.Unmarshal(b[:n], &message); err != nil {
			return
		}
		message.Operation = asn1.RawValue{Class: asn1.ClassApplication, Tag: responseTags[message.Operation.Tag], IsCompound: true, Bytes: success}
		response, _ := asn1.Marshal(message)
		_, _ = c.Write(response)
	}
}

func signSHA256(key, text string) string {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(text))
	return string(mac.Sum(nil))
}

var templateFunctions = template.FuncMap{
	"base64": func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) },
	"hmac":   signSHA256,
	"jwt": func(key, claims string) string {
		encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
		text := encode(`{"alg":"HS256"}`) + "." + encode(claims)
		return text + "." + encode(signSHA256(key, text))
	},
}

func renderTemplate(t testing.TB, text string, data any) string {
	var out strings.Builder
	parsed, err := template.New("").Funcs(templateFunctions).Option("missingkey=error").Parse(text)
	if err == nil {
		err = parsed.Execute(&out, data)
	}
	if err != nil {
		t.Errorf("%s: %v", text, err)
	}
	return out.String()
}

func renderHeaders(t testing.TB, templates map[string]string, data any) http.Header {
	h := http.Header{}
	for name, text := range templates {
		h.Set(name, renderTemplate(t, text, data))
	}
	return h
}

// renderForUsers renders each template for each user, and drops duplicates.
func renderForUsers(t testing.TB, templates []plugintest.JSON) []plugintest.JSON {
	var texts []plugintest.JSON
	for _, text := range templates {
		for user, id := range setupUsers {
			texts = append(texts, plugintest.JSON(renderTemplate(t, string(text), map[string]string{"User": user, "ID": id})))
		}
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}
