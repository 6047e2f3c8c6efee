package plan_test

import (
	"net/netip"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// Stream routes and plugins stay separate from HTTP ones, even when an update changes their protocols
// from one kind to the other.
func TestStreamsAreSeparateFromHTTP(t *testing.T) {
	r := newFixture(t)
	r.apply(true,
		put("services", "s", object{"host": "h", "protocol": "tcp"}),
		put("routes", "web", object{"protocols": []string{"http"}, "paths": []string{"/"}, "service": ref("s")}),
		put("routes", "db", object{"protocols": []string{"tcp"}, "destinations": []any{object{"port": 5432}}, "service": ref("s")}),
		put("plugins", "both", object{"name": "alpha", "protocols": []string{"http", "tcp"}}),
		put("plugins", "streams", object{"name": "beta", "protocols": []string{"tcp", "tls"}}),
		put("plugins", "requests", object{"name": "gamma", "protocols": []string{"http"}}),
	)

	request := &router.Request{Request: expression.Request{Protocol: "http", Path: "/"}}
	stream := &router.Request{Request: expression.Request{Protocol: "tcp", Source: netip.MustParseAddrPort("192.0.2.1:1"), Port: 5432}}

	check := func(what string, found *plan.Route, ok bool, id string, configs ...string) {
		t.Helper()
		switch {
		case ok != (id != ""):
			t.Errorf("%s: found %v", what, ok)
			return
		case !ok:
			return
		}

		var got []string
		for _, s := range found.Chain.Steps {
			got = append(got, s.Base.Entity.ID)
		}
		if len(got) != len(configs) || found.Entity.ID != id {
			t.Errorf("%s: route %s with %v", what, found.Entity.ID, got)
		}
		for i := range min(len(got), len(configs)) {
			if got[i] != configs[i] {
				t.Errorf("%s: runs %v, want %v", what, got, configs)
			}
		}
	}

	var m router.Match
	found, ok := r.Current().Match(nil, request, &m)
	check("request", found, ok, "web", "requests", "both")
	found, ok = r.Current().MatchStream(nil, stream, &m)
	check("stream", found, ok, "db", "streams", "both")
	if n := r.Current().RouteCount(); n != 2 {
		t.Errorf("%d routes", n)
	}

	r.apply(false, put("routes", "db", object{"protocols": []string{"http"}, "paths": []string{"/db"}, "service": ref("s")}))
	_, ok = r.Current().MatchStream(nil, stream, &m)
	check("a stream whose route is for requests now", nil, ok, "")
	request.Path = "/db"
	found, ok = r.Current().Match(nil, request, &m)
	check("request", found, ok, "db", "requests", "both")

	r.apply(false, put("routes", "db", object{"protocols": []string{"tcp"}, "destinations": []any{object{"port": 5432}}}))
	found, ok = r.Current().MatchStream(nil, stream, &m)
	check("stream", found, ok, "db", "streams", "both")

	r.apply(false, remove("routes", "db"))
	_, ok = r.Current().MatchStream(nil, stream, &m)
	check("a stream without a route", nil, ok, "")
}
