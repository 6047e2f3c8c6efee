package proxycache

import (
	"crypto/sha256"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

// Requests that differ in anything that can change the response never share an entry.
func TestDifferentRequestsHaveDifferentEntries(t *testing.T) {
	type change = func(x *pdk.Exchange)
	consumerGroups := func(ids ...string) change {
		return func(x *pdk.Exchange) {
			for _, id := range ids {
				x.ConsumerGroups = append(x.ConsumerGroups, &entity.ConsumerGroup{ID: id})
			}
		}
	}
	query := func(text string) change {
		return func(x *pdk.Exchange) { x.Upstream.RawQuery = text }
	}

	var p plugin
	p.VaryHeaders = []string{"a", "b"}
	addressAfter := func(apply change) cacheAddress {
		x := &pdk.Exchange{
			Route:    &entity.Route{ID: "route"},
			Service:  &entity.Service{ID: "service", Host: "backend", Port: 80},
			Consumer: &entity.Consumer{ID: "ann"},
		}
		x.Upstream.Host = "backend"
		x.Upstream.Port = 80
		apply(x)
		return p.addressOf(x, new(key))
	}

	seen := map[key]string{}
	for name, apply := range map[string]change{
		"no change":              func(*pdk.Exchange) {},
		"consumer":               func(x *pdk.Exchange) { x.Consumer.ID = "bob" },
		"no consumer":            func(x *pdk.Exchange) { x.Consumer = nil },
		"credential":             func(x *pdk.Exchange) { x.Credential.ID = "token" },
		"consumer group":         consumerGroups("gold"),
		"another consumer group": consumerGroups("free"),
		"two consumer groups":    consumerGroups("free", "gold"),
		"groups a and bc":        func(x *pdk.Exchange) { x.Groups = []string{"a", "bc"} },
		"groups a and bd":        func(x *pdk.Exchange) { x.Groups = []string{"a", "bd"} },
		"groups ab and c":        func(x *pdk.Exchange) { x.Groups = []string{"ab", "c"} },
		"workspace":              func(x *pdk.Exchange) { x.Workspace = "other" },
		"route":                  func(x *pdk.Exchange) { x.Route.ID = "other" },
		"service of a backend":   func(x *pdk.Exchange) { x.Service.ID = "other" },
		"scheme":                 func(x *pdk.Exchange) { x.Request.ForwardedProto = "https" },
		"host":                   func(x *pdk.Exchange) { x.Request.Host = "other" },
		"forwarded host":         func(x *pdk.Exchange) { x.Request.ForwardedHost = "other" },
		"method":                 func(x *pdk.Exchange) { x.Request.Method = "HEAD" },
		"path":                   func(x *pdk.Exchange) { x.Request.RawPath = "/a" },
		"upstream method":        func(x *pdk.Exchange) { x.Upstream.Method = "HEAD" },
		"upstream host":          func(x *pdk.Exchange) { x.Upstream.Host = "other" },
		"upstream Host header":   func(x *pdk.Exchange) { x.Upstream.HostHeader = "other" },
		"upstream port 81":       func(x *pdk.Exchange) { x.Upstream.Port = 81 },
		"upstream port 82":       func(x *pdk.Exchange) { x.Upstream.Port = 82 },
		"upstream path /a":       func(x *pdk.Exchange) { x.Upstream.Path = "/a" },
		"upstream path /A":       func(x *pdk.Exchange) { x.Upstream.Path = "/A" },
		"two arguments":          query("a=1&b=2"),
		"another second name":    query("a=1&c=2"),
		"colon in an argument":   query("a=1:b=2"),
		"repeated argument":      query("a=1&a=2"),
		"comma in an argument":   query("a=1,2"),
		"comma in a first value": query("a=1,2&a=3"),
		"comma in a last value":  query("a=1&a=2,3"),
		"colon in a first name":  query("a:b&c"),
		"colon in a last name":   query("a&b:c"),
		"another upstream host":  func(x *pdk.Exchange) { x.Upstream.Host = "third" },
		"colon in a header":      func(x *pdk.Exchange) { x.Request.Header.Set("a", "1:b=2") },
		"two headers": func(x *pdk.Exchange) {
			x.Request.Header.Set("a", "1")
			x.Request.Header.Set("b", "2")
		},
	} {
		id := addressAfter(apply).id
		if other, taken := seen[id]; taken {
			t.Errorf("%q and %q share an entry, want one each", name, other)
		}
		seen[id] = name

		if again := addressAfter(apply).id; again != id {
			t.Errorf("%s: a repeated request has the entry %x, want %x", name, again, id)
		}
	}
}

func TestUnlistedArgumentCountsOnlyIfAPluginSetIt(t *testing.T) {
	var p plugin
	p.VaryQueryParams = []string{"page"}
	entryOf := func(received, sent string) key {
		x := new(pdk.Exchange)
		x.Request.RawQuery = received
		x.Upstream.RawQuery = sent
		return p.addressOf(x, new(key)).id
	}

	if entryOf("page=1", "page=1&tenant=a") == entryOf("page=1", "page=1&tenant=b") {
		t.Error("two tenants that a plugin set share an entry, want one each")
	}
	if entryOf("utm=x", "utm=x&tenant=a") != entryOf("utm=y", "utm=y&tenant=a") {
		t.Error("a client's unlisted argument has its own entry, want it ignored")
	}
	if entryOf("", "a=1&b=2") == entryOf("", "a=1b=2") {
		t.Error("two arguments and their concatenation share an entry, want one each")
	}
	if entryOf("page=1", "page=1") == entryOf("page=2", "page=2") {
		t.Error("two values of the listed argument share an entry, want one each")
	}

	rewrittenTo := func(query string) key {
		x := new(pdk.Exchange)
		pdktest.Fill(x, pdktest.Request{Path: "/?" + query})
		x.Request.ReceivedURI = "/"
		return p.addressOf(x, new(key)).id
	}
	if rewrittenTo("tenant=a") == rewrittenTo("tenant=b") {
		t.Error("two tenants that a rewrite set share an entry, want one each")
	}
}

// Users compute keys to purge them, so the text that is hashed is fixed.
func TestCacheKeyHasKongsFormat(t *testing.T) {
	var p plugin
	p.VaryHeaders = []string{"a", "absent", "b"}
	for path, text := range map[string]string{
		"/p":               "ann:route|GET|GET /p HTTP/1.1||a=1,2:b=3",
		"/p?c&b=3&a=1&b=2": "ann:route|GET|GET /p|a=1:b=2,3:c|a=1,2:b=3",
	} {
		x := &pdk.Exchange{Route: &entity.Route{ID: "route"}, Consumer: &entity.Consumer{ID: "ann"}}
		pdktest.Fill(x, pdktest.Request{Path: path, Header: [][2]string{{"B", "3"}, {"A", "1"}, {"A", "2"}}})
		if got, want := p.addressOf(x, new(key)).key, key(sha256.Sum256([]byte(text))); got != want {
			t.Errorf("%s: got %x, want %x, the hash of %q", path, got, want, text)
		}
	}
}

func TestBackendsOfARouteHaveTheirOwnEntries(t *testing.T) {
	node := pdktest.NewNode(t)
	for _, step := range []struct{ backend, want string }{{"old", "Miss"}, {"new", "Miss"}, {"old", "Hit"}} {
		p := pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: `{"strategy":"memory"}`, Node: node, BackendID: step.backend})
		if got := p.Do(pdktest.Request{}).Get("X-Cache-Status"); got != step.want {
			t.Errorf("backend %s: got %s, want %s", step.backend, got, step.want)
		}
	}
}
