package statsd_test

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
	"github.com/sluice-gateway/sluice/shared/plugins/statsd"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestSchema(t *testing.T) {
	schematest.ConfigAgrees(t, statsd.Plugin.Schema, statsd.Config{})
}

// startUDPServer starts a fake StatsD server. next returns the next datagram that it receives.
func startUDPServer(t testing.TB) (port int, next func() string) {
	t.Helper()
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c.LocalAddr().(*net.UDPAddr).Port, func() string {
		t.Helper()
		_ = c.SetReadDeadline(time.Now().Add(testkit.Timeout))
		buf := make([]byte, 1<<16)
		n, err := c.Read(buf)
		if err != nil {
			t.Fatal(err)
		}
		return string(buf[:n])
	}
}

func newExchange(p *pdktest.Plugin, consumer *entity.Consumer) *pdk.Exchange {
	x := p.NewExchange(pdktest.Request{})
	x.Consumer = consumer
	x.Request.Bytes, x.Response.Bytes, x.Response.Status = 100, 2000, 201
	x.Source, x.Tries = pdk.SourceUpstream, []pdk.Try{{}}
	at := func(ms int) time.Time { return x.Start.Add(time.Duration(ms) * time.Millisecond) }
	x.UpstreamSent, x.UpstreamFirst, x.Done = at(3), at(13), at(20)
	return x
}

var (
	route   = &entity.Route{ID: "r1"}
	service = &entity.Service{ID: "s1", Name: "my.service", Host: "h"}
	bob     = &entity.Consumer{ID: "c1", Username: "bob", CustomID: "b1"}
)

func TestMetricNames(t *testing.T) {
	port, next := startUDPServer(t)
	p := pdktest.Build(t, pdktest.Options{Plugin: statsd.Plugin, Route: route, Service: service, Config: fmt.Sprintf(`{"host":"127.0.0.1","port":%d}`, port)})
	p.Phases.Log(newExchange(p, bob))
	var got []string
	for range 12 {
		got = append(got, next())
	}
	want := []string{
		"kong.service.my_service.request.count:1|c", "kong.service.my_service.latency:20|ms", "kong.service.my_service.request.size:100|c",
		"kong.service.my_service.status.201:1|c", "kong.service.my_service.response.size:2000|c", "kong.service.my_service.user.uniques:b1|s",
		"kong.service.my_service.user.b1.request.count:1|c", "kong.service.my_service.upstream_latency:10|ms", "kong.service.my_service.kong_latency:3|ms",
		"kong.service.my_service.user.b1.status.201:1|c",
		"kong.service.my_service.workspace." + record.DefaultWorkspaceID + ".status.201:1|c",
		"kong.route.r1.user.b1.status.201:1|c",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestSeparatorsAreReplaced(t *testing.T) {
	for style, replaced := range map[string]string{
		`null`: "<________=@é>", `"dogstatsd"`: "<:____#[]=@é>", `"influxdb"`: "<_________@é>", `"librato"`: "<_________@é>", `"signalfx"`: "<_________@é>",
	} {
		linesWith := func(text string) string {
			port, next := startUDPServer(t)
			p := pdktest.Build(t, pdktest.Options{
				Plugin: statsd.Plugin, Route: &entity.Route{ID: "r1", Name: text}, Service: &entity.Service{Host: text},
				Config: fmt.Sprintf(`{"host":"127.0.0.1","port":%d,"udp_packet_size":60000,"tag_style":%s,"workspace_identifier_default":"workspace_name"}`,
					port, style),
			})
			x := newExchange(p, &entity.Consumer{CustomID: text})
			x.Workspace = "w1"
			x.WorkspaceName = text
			p.Phases.Log(x)
			return next()
		}
		if diff := cmp.Diff(strings.ReplaceAll(linesWith("TEXT"), "TEXT", replaced), linesWith("<:|\r\n,#[]=@é>")); diff != "" {
			t.Errorf("tag_style %s: -want +got:\n%s", style, diff)
		}
	}
}

func TestConfigVariants(t *testing.T) {
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	host = strings.ReplaceAll(host, ".", "_")

	tags := []string{"service", "my.service", "route", "r1", "workspace", record.DefaultWorkspaceID, "consumer", "bob", "node", host, "status", "201"}
	list := func(separator string) string {
		var out []string
		for i := 0; i < len(tags); i += 2 {
			out = append(out, tags[i]+separator+tags[i+1])
		}
		return strings.Join(out, ",")
	}

	for config, want := range map[string]string{
		`"prefix":"p","hostname_in_prefix":true,"metrics":[{"name":"latency","stat_type":"gauge","sample_rate":0.5,"service_identifier":"service_id"}]`:                 "p.node." + host + ".service.s1.latency:20|g|@0.5",
		`"tag_style":"dogstatsd","consumer_identifier_default":"username","metrics":[{"name":"latency","stat_type":"timer"},{"name":"unique_users","stat_type":"set"}]`: "kong.latency:20|ms|#" + list(":"),
		`"tag_style":"influxdb","metrics":[{"name":"latency","stat_type":"timer","consumer_identifier":"username"}]`:                                                    "kong.latency," + list("=") + ":20|ms",
		`"tag_style":"librato","metrics":[{"name":"latency","stat_type":"timer","consumer_identifier":"username"}]`:                                                     "kong.latency#" + list("=") + ":20|ms",
		`"tag_style":"signalfx","metrics":[{"name":"latency","stat_type":"timer","consumer_identifier":"username"}]`:                                                    "kong.latency[" + list("=") + "]:20|ms",
		`"udp_packet_size":1000,"metrics":[{"name":"request_count","stat_type":"counter","sample_rate":1},{"name":"latency","stat_type":"timer"}]`:                      "kong.service.my_service.request.count:1|c\nkong.service.my_service.latency:20|ms",
		`"allow_status_codes":["300-399","200-201"],"metrics":[{"name":"status_count","stat_type":"counter","sample_rate":1}]`:                                          "kong.service.my_service.status.201:1|c",
	} {
		port, next := startUDPServer(t)
		p := pdktest.Build(t, pdktest.Options{
			Plugin:  statsd.Plugin,
			Route:   route,
			Service: service,
			Config:  fmt.Sprintf(`{"host":"127.0.0.1","port":%d,%s}`, port, config),
		})

		p.Phases.Log(newExchange(p, bob))
		if got := next(); got != want {
			t.Errorf("%s: got %s, want %s", config, got, want)
		}
	}
}

// A non-default workspace can be reported by ID or by name.
func TestWorkspace(t *testing.T) {
	for identifier, want := range map[string]string{"workspace_id": "w1", "workspace_name": "team"} {
		port, next := startUDPServer(t)
		p := pdktest.Build(t, pdktest.Options{Plugin: statsd.Plugin, Route: route, Service: service, Config: fmt.Sprintf(
			`{"host":"127.0.0.1","port":%d,"metrics":[{"name":"status_count_per_workspace","stat_type":"counter","sample_rate":1,"workspace_identifier":"%s"}]}`,
			port,
			identifier,
		)})
		x := newExchange(p, nil)
		x.Workspace, x.WorkspaceName = "w1", "team"
		p.Phases.Log(x)
		if got := next(); got != "kong.service.my_service.workspace."+want+".status.201:1|c" {
			t.Errorf("%s: got %s", identifier, got)
		}
	}
}

func TestDefaultWorkspaceOfAnUpgradedStore(t *testing.T) {
	port, next := startUDPServer(t)
	p := pdktest.Build(t, pdktest.Options{Plugin: statsd.Plugin, Route: route, Service: service, Config: fmt.Sprintf(
		`{"host":"127.0.0.1","port":%d,"metrics":[{"name":"status_count_per_workspace","stat_type":"counter","sample_rate":1}]}`, port)})
	x := newExchange(p, nil)
	x.DefaultWorkspaceID = "stored"
	p.Phases.Log(x)
	if got, want := next(), "kong.service.my_service.workspace.stored.status.201:1|c"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Metrics that need a service or a consumer are not sent when the request has neither.
func TestRequestWithoutServiceOrConsumer(t *testing.T) {
	port, next := startUDPServer(t)
	p := pdktest.Build(t, pdktest.Options{Plugin: statsd.Plugin, Config: fmt.Sprintf(`{"host":"127.0.0.1","port":%d,"udp_packet_size":60000}`, port)})
	x := newExchange(p, nil)
	x.Tries, x.Source = nil, pdk.SourceError
	p.Phases.Log(x)
	got := next()
	if !strings.HasPrefix(got, "kong.global.unmatched.request.count:1|c\n") || strings.Contains(got, "user") || strings.Contains(got, "upstream_latency") {
		t.Errorf("got %s", got)
	}
}

func TestTCP(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	p := pdktest.Build(t, pdktest.Options{
		Plugin:  statsd.Plugin,
		Route:   route,
		Service: service,
		Config:  fmt.Sprintf(`{"host":"127.0.0.1","port":%d,"use_tcp":true}`, l.Addr().(*net.TCPAddr).Port),
	})
	p.Phases.Log(newExchange(p, nil))
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(testkit.Timeout))
	if line, err := bufio.NewReader(c).ReadString('\n'); err != nil || line != "kong.service.my_service.request.count:1|c\n" {
		t.Errorf("%v: %s", err, line)
	}
	_ = c.Close()
}

func TestInvalidConfigs(t *testing.T) {
	for config, want := range map[string]string{
		`{"metrics":[{"name":"nothing","stat_type":"gauge"}]}`:   "name",
		`{"metrics":[{"name":"latency","stat_type":"counter"}]}`: "sample_rate",
		`{"allow_status_codes":["200"]}`:                         "allow_status_codes",
	} {
		if _, err := pdktest.TryBuild(t, pdktest.Options{Plugin: statsd.Plugin, Config: config}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", config, err)
		}
	}
}
