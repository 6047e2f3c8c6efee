package e2e

import (
	"encoding/json"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// silenceLimit bounds each wait. It is far above any expected time, and far below the 15 minutes after which
// Linux gives up on a connection by itself. No patient client gives up sooner, which would end the connection for Sluice.
const silenceLimit = 3 * time.Minute

// silencePace is the pause between the requests of a row.
const silencePace = 500 * time.Millisecond

// silenceProbe uses a connection once. It returns nil if the call worked, or if a log entry or change that
// carries the token has arrived.
type silenceProbe func(token string) error

// outgoingKinds lists the kinds of connection that Sluice makes.
var outgoingKinds = []struct {
	name    string
	start   func(*silenceRow) silenceProbe
	udp     bool // there are no acknowledgments, so only DNS can end the silence
	nightly bool // it needs much CPU, or has a long timeout that is not a setting
}{
	{name: "http upstream", start: (*silenceRow).httpUpstream},
	{name: "https upstream", start: (*silenceRow).httpsUpstream},
	{name: "grpc upstream", start: grpcUpstreamKind(silenceLimit)},
	{name: "grpc upstream, impatient client", start: grpcUpstreamKind(time.Second)},
	{name: "websocket upstream", start: (*silenceRow).webSocketUpstream},
	{name: "tcp upstream", start: (*silenceRow).tcpUpstream},
	{name: "udp upstream", start: (*silenceRow).udpUpstream, udp: true},
	{name: "mirror", start: (*silenceRow).mirror},
	{name: "health probe", start: (*silenceRow).healthProbe},
	{name: "forward-proxy", start: httpCallKind("forward-proxy", `{"http_proxy_host":"HOST","http_proxy_port":PORT}`)},

	{name: "tcp-log", start: logKind((*logReceiver).listenTCP, "tcp-log", hostAndPort, "timeout")},
	{name: "udp-log", start: logKind((*logReceiver).listenUDP, "udp-log", hostAndPort), udp: true, nightly: true},
	{name: "http-log", start: logKind((*logReceiver).listenHTTP, "http-log", `{"http_endpoint":"http://HOST:PORT"}`, "timeout")},
	{name: "otlp over http", start: logKind((*logReceiver).listenHTTP, "opentelemetry",
		`{"traces_endpoint":"http://HOST:PORT","sampling_rate":1}`, "send_timeout", "read_timeout")},
	{name: "otlp over grpc", start: logKind((*logReceiver).listenGRPC, "opentelemetry",
		`{"traces_endpoint":"grpc://HOST:PORT","sampling_rate":1}`, "send_timeout", "read_timeout")},
	{name: "syslog", start: (*silenceRow).syslog, udp: true, nightly: true},

	{name: "forward-auth", start: httpCallKind("forward-auth", `{"url":"http://HOST:PORT"}`, "timeout")},
	{name: "opa", start: httpCallKind("opa", `{"opa_host":"HOST","opa_port":PORT,"opa_path":"/v1/data/allow"}`), nightly: true},
	{name: "identity provider", start: httpCallKind("oauth2-introspection",
		`{"introspection_url":"http://HOST:PORT","authorization_value":"a"}`, "timeout")},
	{name: "aws-lambda", start: httpCallKind("aws-lambda",
		`{"host":"HOST","port":PORT,"disable_https":true,"aws_key":"a","aws_secret":"b","aws_region":"test","function_name":"f"}`, "timeout")},
	{name: "llm", start: httpCallKind("ai-request-transformer",
		`{"prompt":"p","llm":{"route_type":"llm/v1/chat","auth":{"header_name":"k","header_value":"v"},
		"model":{"provider":"openai","name":"m","options":{"upstream_url":"http://HOST:PORT"}}}}`, "http_timeout")},
	{name: "redis", start: (*silenceRow).redis},
	{name: "ldap", start: (*silenceRow).ldap},
	{name: "vault", start: (*silenceRow).vault},
	{name: "lua cosocket", start: (*silenceRow).cosocket},
	{name: "wasm call", start: (*silenceRow).wasmCall, nightly: true},

	{name: "alert webhook", start: (*silenceRow).alertWebhook},
	{name: "postgresql", start: (*silenceRow).postgres},
	{name: "configuration stream", start: (*silenceRow).configStream},
	{name: "kubernetes", start: (*silenceRow).kubernetes, nightly: true},
}

// silenceRules lists what must hold besides recovery.
var silenceRules = map[string]func(*silenceRow){
	"tcp-log outlasts an outage": logOutageRule((*logReceiver).listenTCP, "tcp-log", hostAndPort, "\n", "timeout"),
	"tcp-log with TLS outlasts an outage": logOutageRule((*logReceiver).listenTLS, "tcp-log",
		`{"host":"HOST","port":PORT,"tls":true,"ssl_verify":false}`, "\n", "timeout"),
	"statsd outlasts an outage": logOutageRule((*logReceiver).listenTCP, "statsd",
		`{"host":"HOST","port":PORT,"use_tcp":true}`, "main.request.count:"),

	"tcp-log reports its dependency":      (*silenceRow).checkLogDependency,
	"tcp-log waits for a slow reader":     (*silenceRow).checkSlowLogReader,
	"a stream waits for a slow reader":    (*silenceRow).checkSlowStreamReader,
	"write_timeout ends a long read":      (*silenceRow).checkWriteTimeout,
	"a GET survives a silent pool":        (*silenceRow).checkPooledGET,
	"a silent pool fails one POST":        (*silenceRow).checkPooledPOSTs,
	"a silent pool fails one auth call":   (*silenceRow).checkPooledAuthCalls,
	"abandoned calls retire a connection": (*silenceRow).checkAbandonedCalls,
	"abandoned dials count for health":    (*silenceRow).checkAbandonedDials,
	"a UDP session leaves its old target": (*silenceRow).checkDeletedUDPTarget,
}

// Every kind of outgoing connection recovers when its packets are dropped: those of the existing connections,
// or all those of an address that DNS then replaces. Each row logs how long that took one client that sends
// its requests in turn. Timeouts are short, unless make silence-test sets DEFAULT_TIMEOUTS.
//
// It runs on its own, because it starts about 70 processes.
func TestSilentNetwork(t *testing.T) {
	for _, name := range []string{"ip", "redis-server", "slapd", "vault"} {
		testkit.Program(t, name)
	}
	if os.Getenv(isolatedEnv) == "" {
		rerunIsolated(t)
		return
	}

	network := newSilentNetwork(t)
	quick := os.Getenv("DEFAULT_TIMEOUTS") == ""
	starting := make(chan struct{}, 3) // keeps the rows from starting all their processes at once

	run := func(name string, check func(*silenceRow)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			starting <- struct{}{}
			started := sync.OnceFunc(func() { <-starting })
			defer started()
			check(&silenceRow{t: t, quick: quick, host: network.newHost(t), started: started})
		})
	}

	for name, check := range silenceRules {
		run(name, check)
	}
	for _, kind := range outgoingKinds {
		if kind.nightly && quick {
			continue
		}
		run(kind.name, func(r *silenceRow) {
			probe := kind.start(r)
			if !kind.udp {
				r.checkRecovery("connection", probe, r.host.dropConnections)
			}
			r.checkRecovery("address", probe, r.host.replace)
		})
	}
}

// silenceRow is one subtest. It has its own cluster, so that no other row's changes reopen its connections.
type silenceRow struct {
	t       *testing.T
	quick   bool
	host    *silentHost
	started func() // lets the next row start; await calls it
	cluster *cluster
	node    *node
}

// checkRecovery checks that a connection works, works again after the silence, and keeps working.
// lost names what goes silent.
func (r *silenceRow) checkRecovery(lost string, probe silenceProbe, silence func()) {
	r.await("the first call", func() error { return probe("before-" + lost) })
	silence()
	took := r.await("recovery from a silent "+lost, func() error { return probe("during-" + lost) })
	next := r.await("a call after recovery", func() error { return probe("after-" + lost) })
	r.t.Logf("%s: recovered from a silent %s after %v; the next call took %v", r.t.Name(), lost, took, next)
}

// await polls check at silencePace until it returns nil, and returns how long that took.
func (r *silenceRow) await(what string, check func() error) time.Duration {
	r.t.Helper()
	r.started()
	began := time.Now()
	for {
		err := check()
		took := time.Since(began).Round(100 * time.Millisecond)
		if err == nil {
			return took
		}
		if took >= silenceLimit {
			r.t.Fatalf("still waiting for %s after %v: %v", what, took, err)
		}
		time.Sleep(silencePace)
	}
}

// startPlanes starts a control plane, and a data plane with the settings.
func (r *silenceRow) startPlanes(settings ...string) {
	r.cluster = newCluster(r.t, 0)
	r.addNode(settings...)
}

func (r *silenceRow) addNode(settings ...string) {
	r.node = r.cluster.addNode(append(settings, "--dns_resolver", r.host.dns.Address)...)
}

// write sends a change to the Admin API, and waits until the node has applied it.
func (r *silenceRow) write(method, path string, body any, status int) {
	r.t.Helper()
	r.cluster.must(method, path, body, status, headers{"X-Sluice-Wait", "all", "X-Sluice-Wait-Timeout", "60"})
}

func (r *silenceRow) create(path string, body any) {
	r.t.Helper()
	r.write("POST", path, body, 201)
}

// shorten sets the named timeouts to 2 s in the quick variant.
func (r *silenceRow) shorten(config object, timeouts ...string) object {
	if r.quick {
		for _, name := range timeouts {
			config[name] = 2000
		}
	}
	return config
}

func (r *silenceRow) addService(name, url string) {
	r.create("/services", r.shorten(object{"name": name, "url": url}, "connect_timeout", "write_timeout", "read_timeout"))
}

// proxyTo routes all HTTP requests to a URL. The service and the route are named "main".
func (r *silenceRow) proxyTo(url string) {
	r.addService("main", url)
	r.create("/services/main/routes", form("name", "main", "paths[]", "/"))
}

// readForAnHour leaves write_timeout as the only timeout that can end a connection of the service "main".
func (r *silenceRow) readForAnHour() {
	r.write("PATCH", "/services/main", object{"read_timeout": time.Hour.Milliseconds()}, 200)
}

const hostAndPort = `{"host":"HOST","port":PORT}`

// addPlugin adds a route with a plugin. HOST and PORT in its JSON config lead to address through the silent host.
func (r *silenceRow) addPlugin(name, config, address string, timeouts ...string) {
	config = strings.NewReplacer("HOST", silentName, "PORT", port(address)).Replace(config)
	var fields object
	if err := json.Unmarshal([]byte(config), &fields); err != nil {
		r.t.Fatal(err)
	}
	r.proxyTo(newEcho(r.t, "up").URL)
	r.create("/routes/main/plugins", object{"name": name, "config": r.shorten(fields, timeouts...)})
}

// get is the silenceProbe of a connection that each request needs.
func (r *silenceRow) get(token string) error {
	return r.node.try("GET", "/"+token, nil).checkStatus(200)
}
