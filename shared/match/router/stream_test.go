package router_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// TestStreams checks stream routing by address and SNI.
func TestStreams(t *testing.T) {
	ip := func(s string) []entity.Endpoint { return []entity.Endpoint{{IP: s}} }
	port := func(n int) []entity.Endpoint { return []entity.Endpoint{{Port: n}} }
	routes := []*entity.Route{
		{ID: "port", Protocols: []string{"tcp"}, Destinations: port(9000)},
		{ID: "network", Protocols: []string{"tcp"}, Sources: ip("10.0.0.0/8"), Destinations: port(9000)},
		{ID: "client", Protocols: []string{"tcp"}, Sources: ip("10.0.0.1"), Destinations: port(9000)},
		{ID: "datagrams", Protocols: []string{"udp"}, Destinations: port(9000)},
		{ID: "tls", Protocols: []string{"tls"}, Destinations: port(9443)},
		{ID: "name", Protocols: []string{"tls"}, SNIs: []string{"a.example"}},
		{ID: "wildcard", Protocols: []string{"tls_passthrough"}, SNIs: []string{"*.b.example"}},
	}

	for _, flavor := range []entity.Flavor{entity.TraditionalCompatible, entity.Traditional, entity.Expressions} {
		table := mustUpdate(t, router.New(flavor), routes)
		for _, c := range []struct {
			protocol, sni, client string
			port                  int
			want                  string
		}{
			{"tcp", "", "192.0.2.1", 9000, "port"},
			{"tcp", "", "10.0.0.2", 9000, "network"},
			{"tcp", "", "10.0.0.1", 9000, "client"},
			{"udp", "", "10.0.0.1", 9000, "datagrams"},
			{"tls", "", "10.0.0.1", 9000, ""}, // a TCP route does not match TLS, and a missing SNI matches no name
			{"tls", "", "10.0.0.1", 9443, "tls"},
			{"tls", "c.example", "10.0.0.1", 9443, "tls"},
			{"tls", "A.example", "10.0.0.1", 9443, "name"},
			{"tls", "x.b.example", "10.0.0.1", 1, "wildcard"},
			{"tls", "c.example", "10.0.0.1", 1, ""},
			{"tcp", "", "10.0.0.1", 9443, "tls"}, // from a listener that does not detect TLS
			{"udp", "", "10.0.0.1", 9443, ""},
		} {
			q := &router.Request{Request: expression.Request{
				Protocol: c.protocol, SNI: c.sni, Source: netip.MustParseAddrPort(c.client + ":5000"),
				Destination: netip.AddrPortFrom(netip.MustParseAddr("192.0.2.9"), uint16(c.port)), Port: c.port,
			}}

			var m router.Match
			got := ""
			if table.Match(q, &m) {
				got = m.Route().ID
			}

			if got != c.want {
				t.Errorf("%s: %+v: got %q", flavor, c, got)
			}

			for i, told := range table.Explain(q) {
				if i == 0 && told.Route().ID != c.want || i > 0 && (told.LossReason == "" || strings.HasPrefix(told.LossReason, "equal precedence")) {
					t.Errorf("%s: %+v: explained by %s: %s", flavor, c, told.Route().ID, told.LossReason)
				}
			}
		}
	}
}

// TestStreamExpressions checks that expressions can match on stream fields.
func TestStreamExpressions(t *testing.T) {
	table := mustUpdate(t, router.New(entity.Expressions), []*entity.Route{
		{ID: "1", Protocols: []string{"tcp", "tls"}, Expression: `net.dst.port == 9000 && net.src.ip in 10.0.0.0/8`},
		{ID: "2", Protocols: []string{"tls"}, Expression: `tls.sni =^ ".example"`, Priority: 5},
	})
	q := &router.Request{Request: expression.Request{Protocol: "tls", SNI: "a.example", Source: netip.MustParseAddrPort("10.0.0.1:1"), Port: 9000}}
	var m router.Match
	if !table.Match(q, &m) || m.Route().ID != "2" {
		t.Errorf("%+v", m)
	}
	q.SNI = ""
	if !table.Match(q, &m) || m.Route().ID != "1" {
		t.Errorf("%+v", m)
	}
}
