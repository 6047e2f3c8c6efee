package condition_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// sampleRequest returns a request that has no service, and whose consumer has no custom ID or tags.
func sampleRequest() *expression.Request {
	x := &pdk.Exchange{
		Request: pdk.Request{
			Method: "PUT", Scheme: "https", SNI: "shop.test", Host: "Shop.Test:444", Path: "/cart/7/", RawQuery: "size=m",
			Client: netip.MustParseAddrPort("[::ffff:192.0.2.1]:5000"), Local: netip.MustParseAddrPort("[2001:db8::1]:8443"),
		},
		Upstream:       pdk.Upstream{RawQuery: "size=m&color=dark+red&color=blue&api-key=k&flag"},
		Route:          &entity.Route{ID: "r1", Name: "cart", Tags: []string{"shop"}},
		Consumer:       &entity.Consumer{ID: "c1", Username: "ann"},
		ConsumerGroups: []*entity.ConsumerGroup{{ID: "g1", Name: "gold"}},
	}
	for _, f := range [][2]string{{"X_Team", "forged"}, {"X-Team", "a"}, {"x-team", "b"}, {"X-Empty", ""}, {"X-Long", strings.Repeat("a", 8000)}} {
		x.Request.Header.Add(f[0], f[1])
	}
	q := &expression.Request{}
	q.Load(x)
	return q
}

type fakePlugins map[string]condition.PluginState

func (p fakePlugins) PluginState(name string) condition.PluginState { return p[name] }

func (fakePlugins) AwaitsClaims() bool { return false }

// evalCondition evaluates a condition on the sample request, and returns "true", "false", "error" or
// "limit".
func evalCondition(t *testing.T, source string) string {
	t.Helper()
	c, err := condition.Compile(source)
	if err != nil {
		t.Errorf("%s: %v", source, err)
		return ""
	}
	switch ok, err := c.Eval(sampleRequest(), fakePlugins{"jwt": {true, true, true, 1450}, "acl": {Configured: true}}); {
	case err != nil && ok:
		return "true with an error"
	case errors.Is(err, condition.ErrLimit):
		return "limit"
	case err != nil:
		return "error"
	case ok:
		return "true"
	}
	return "false"
}

func TestEval(t *testing.T) {
	const ten = "[0,1,2,3,4,5,6,7,8,9]"
	const loops = ten + ".all(a," + ten + ".all(b," + ten + ".all(c," + ten + ".all(d," + ten + ".all(e,e>=0)))))"
	const slow = `http.headers.x_long ~ "(?=a)(a+a+)+b"`
	for want, sources := range map[string][]string{
		"true": {
			`"PUT" == http.method && http.host == 'shop.test' && net.protocol == "https" && net.tls.sni == http.host`,
			`http.path.startsWith("/cart") && http.path.endsWith("/") && http.path.contains("7") && http.path.matches(r"t/\d")`,
			`http.path_segments == ["cart", "7"] && size(http.path_segments) == 2 && int(http.path_segments[1]) > 6`,
			`net.src.ip == "192.0.2.1" && net.src.port == 5000 && net.dst.ip == "2001:db8::1" && net.dst.port == 8443`,
			`http.headers.x_team == 'a' && http.headers["X-Team"] == "a" && http.headers_list.x_team == ["a", "b", "forged"]`,
			`http.headers.x_none == null && null == http.headers_list.x_none && http.headers.x_none != "a"`,
			`http.headers.x_empty == '' && has(http.headers.x_empty) && !has(http.headers.x_none) && "x-team" in http.headers`,
			`http.headers.host == 'Shop.Test:444'`,
			`http.headers.x_team in ["a", "z"] && !(http.headers.x_none in ["a"])`,
			`http.queries.color == 'dark red' && "blue" in http.queries_list.color && http.queries["api-key"] == "k"`,
			`http.queries.flag != null && http.queries.none == null && http.queries_list.none == null`,
			`route.id == "r1" && route.name + "!" == "cart!" && route.tags != null && "shop" in route.tags`,
			`service.id == null && service.name == null && service.tags == null && !has(service.id)`,
			`consumer.id == "c1" && consumer.username == "ann" && consumer.custom_id == null && consumer.tags == null`,
			`consumer_group.names.exists(n, n.startsWith("go")) && consumer_group.ids.map(i, i + "x").filter(i, i != "") == ["g1x"]`,
			`principal.id == null && principal.display_name == null && principal.metadata == null && !has(principal.metadata.a)`,
			`plugins.jwt.is_matched && plugins.jwt.access_has_executed == true && plugins.jwt.priority > 1449.5`,
			`plugins.acl.is_matched == false && plugins.acl.priority == null && plugins.cors.is_matched == null`,
			`!has(kong.ctx.shared.a) && !("a" in kong.ctx.shared) && size(kong.ctx.shared) == 0`,
			`default(kong.ctx.shared.a == 1, true)`, `default(http.method == "PUT", false)`,
			`kong.ctx.shared.a == 1 || true`, `http.headers.x_long.matches("^a+$")`, `true`,
			slow + ` || http.method == "PUT"`,
		},
		"false": {
			`!http.path.contains("cart")`, `default(principal.metadata["a"] == "b", false)`, `default(http.method == "GET", true)`,
			`service.tags != null && "a" in service.tags`, slow + ` && http.method == "GET"`,
		},
		"error": {
			`kong.ctx.shared.a == 1`, `principal.metadata.a == 1`, `http.headers.x_none.startsWith("a")`, `http.headers.x_none.matches("a")`,
			`"a" in service.tags`, `http.path_segments[2] == "a"`, `plugins.cors.priority > 1`, `plugins.cors.is_matched`, `route.tags`,
			`!plugins.cors.is_matched`, `1 / 0 == 1`,
		},
		"limit": {
			loops, "default(" + loops + ", false)", "default(" + loops + ", true)", slow, "!(" + slow + ")",
			`[dyn(http.headers.x_long)]` + strings.Repeat(".map(a, a + a)", 14) + `.size() == 1`,
		},
	} {
		for _, source := range sources {
			if got := evalCondition(t, source); got != want {
				t.Errorf("%s: got %s, want %s", source, got, want)
			}
		}
	}
}

func TestCompileErrors(t *testing.T) {
	for source, want := range map[string]string{
		`http.path ==`:                          "line 1, column 13",
		`http.paht.startsWith("/")`:             `unknown field "http.paht"`,
		`plugins.jwt.matched`:                   `unknown field "plugins.jwt.matched"`,
		`size(http.headers) > 1`:                `unknown field "http.headers"`,
		`request.path == '/'`:                   "undeclared reference",
		`http.headers.x == 2`:                   "no matching overload",
		`http.path`:                             "expected bool",
		`http.path.matches("(?!a)")`:            "invalid matches argument",
		`http.path.matches(http.host)`:          "string literal",
		`true && default(true, false)`:          "whole condition",
		`default(true, 1)`:                      "true or false",
		`route.tags.all(route, has(route.id))`:  "hides",
		strings.Repeat("true&&", 1000) + "true": "longer than",
		`http.path.matches("` + strings.Repeat("a{1000}", 101) + `")`: "too large",
	} {
		if _, err := condition.Compile(source); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: got %v, want %q", source, err, want)
		}
	}
	if condition.Validate(`http.path.startsWith("/")`, []string{"http"}) == nil {
		t.Error("a route accepts CEL")
	}
	if size := condition.RegexSize(`http.path.matches("a{1000}")`); size < 1000 {
		t.Errorf("got a regex size of %d", size)
	}
}

func TestConditionsValidInBothLanguages(t *testing.T) {
	for _, c := range []struct{ source, route, cel string }{
		{`http.headers.x_zone != "inside"`, "false", "true"},
		{`!(service.name != "a")`, "true", "false"},
		{`http.headers.x_team == "a"`, "false", "true"},
		{`http.method == "PUT" || http.method == "GET" && http.path == "/"`, "false", "true"},
		{`net.dst.port == 444`, "true", "false"},
		{`net.src.port > 07000`, "true", "false"},
		{`http.method == "PUT" || (http.method == "GET" && http.path == "/")`, "true", "true"},
		{`http.method != "GET" && route.name == "cart" && http.host == "shop.test" && net.src.port > 0x10`, "true", "true"},
	} {
		rewritten := condition.AsCEL(c.source)
		if route, cel := evalCondition(t, c.source), evalCondition(t, rewritten); route != c.route || cel != c.cel {
			t.Errorf("%s: got %s, and %s as CEL", c.source, route, cel)
		}
		if hints := condition.Hints(c.source); (hints != nil) != (c.route != c.cel) || condition.Hints(rewritten) != nil {
			t.Errorf("%s: got the hints %q", c.source, hints)
		}
		// Nodes without CEL support compile conditions as route expressions, and must reject the
		// rewritten text.
		if expression.Validate(rewritten, nil) == nil {
			t.Errorf("%s is a route expression", rewritten)
		}
	}
	if hints := condition.Hints(`http.headers.a != "b" && http.path ^= "/"`); hints != nil {
		t.Errorf("a text that is not CEL got the hints %q", hints)
	}
}

func TestRouteExpressionsDoNotAllocate(t *testing.T) {
	c, err := condition.Compile(`http.path ^= "/cart" && http.headers.x_none != "a"`)
	if err != nil {
		t.Fatal(err)
	}
	q := sampleRequest()
	if n := testing.AllocsPerRun(100, func() { _, _ = c.Eval(q, nil) }); n != 0 {
		t.Errorf("got %v allocations", n)
	}
}

func FuzzCompile(f *testing.F) {
	for _, seed := range []string{
		`default(has(http.headers.a), true)`, `"a" in kong.ctx.shared["b"].c`, `route.tags.all(t, t.matches("a"))`, `http.queries.a != "b"`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, source string) {
		if c, err := condition.Compile(source); err == nil {
			if ok, err := c.Eval(sampleRequest(), nil); ok && err != nil {
				t.Errorf("true with the error %v", err)
			}
		}
		if condition.Differences(source) != nil && len(source) < 100 {
			if c, err := condition.Compile(condition.AsCEL(source)); err != nil || !c.IsCEL() {
				t.Errorf("the rewritten text is not CEL: %v", err)
			}
		}
	})
}

func TestHostWithTrailingDot(t *testing.T) {
	for _, source := range []string{`http.host == "shop.test"`, `http.host in ["shop.test"]`} {
		c, err := condition.Compile(source)
		if err != nil {
			t.Fatal(err)
		}
		q := sampleRequest()
		q.Exchange.Request.Host = "Shop.test..:"
		q.Load(q.Exchange)
		if ok, err := c.Eval(q, nil); !ok || err != nil {
			t.Errorf("%s: got %v, %v, and the host is %q", source, ok, err, q.Host)
		}
	}
}
