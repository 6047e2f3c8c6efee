package proxy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
)

func TestExplainListsNearestRoutes(t *testing.T) {
	g := newGateway(t, nil)
	invalid := g.put("routes", 8, `"name":"invalid","paths":["/invalid"],"headers":{"a":["~*b"]}`)
	invalid.Body = []byte(strings.Replace(string(invalid.Body), "~*b", "~*(", 1))
	g.serve(
		g.put("routes", 1, `"name":"orders","paths":["/orders"],"methods":["GET","HEAD"],"hosts":["shop.test"]`),
		g.put("routes", 2, `"name":"beta","paths":["/beta"],"headers":{"x-beta":["on"]}`),
		g.put("routes", 3, `"name":"tls","paths":["/tls"],"protocols":["https"],"snis":["a.test"]`),
		g.put("routes", 4, `"name":"users","paths":["~/users/\\d+$"]`),
		g.put("services", 5, `"name":"old","host":"a.test","enabled":false`), g.put("routes", 5, `"name":"legacy","paths":["/legacy"],"service":5`),
		g.put("routes", 6, `"name":"internal","paths":["/internal"],"listeners":["private"]`),
		g.put("routes", 7, `"name":"db","protocols":["tcp"],"destinations":[{"port":5432}]`),
		invalid,
	)

	for _, c := range []struct {
		q    explain.Request
		want string
	}{
		{explain.Request{Path: "/orders", Host: "shop.test", Method: "POST"}, "orders [{method method POST is not one of GET, HEAD}]"},
		{explain.Request{Path: "/orders", Host: "a.test"}, "orders [{host host a.test is not one of shop.test}]"},
		{explain.Request{Path: "/odrers", Host: "shop.test"}, "orders [{path path /odrers does not match /orders}]"},
		{explain.Request{Path: "/beta"}, "beta [{header header x-beta is missing; expected one of on}]"},
		{explain.Request{Path: "/beta", Headers: [][2]string{{"X-Beta", "off"}}}, "beta [{header header x-beta is not one of on}]"},
		{explain.Request{Path: "/tls", Scheme: "https", SNI: "b.test"}, "tls [{sni SNI b.test is not one of a.test}]"},
		{explain.Request{Path: "/tls", Scheme: "https", Host: "A.test.:8443"}, "none"},
		{explain.Request{Path: "/tls", Scheme: "https", Host: "b.test", SNI: "A.test"}, "none"},
		{explain.Request{Path: "/tls", Scheme: "https", Headers: [][2]string{{"Host", "b.test"}}}, "tls [{sni SNI b.test is not"},
		{explain.Request{Path: "/tls", Scheme: "https", Host: "a.test", SNI: "-"}, "tls [{sni SNI (none) is not"},
		{explain.Request{Path: "/tls", Scheme: "https", Host: "[::1]:8443"}, "tls [{sni SNI (none) is not"},
		{explain.Request{Path: "/users/me"}, `users [{path path /users/me does not match ~/users/\d+$}]`},
		{explain.Request{Path: "/legacy"}, "legacy [{service_disabled service old is disabled}]"},
		{explain.Request{Path: "/internal"}, "internal [{listener the route is served only on the listeners private}]"},
		{explain.Request{Path: "/invalid"}, "invalid [{held_back this node holds back the route's current version: invalid regex"},
		{explain.Request{Scheme: "tcp", Port: 5433}, "db [{destination destination 127.0.0.1:5433 is not one of any address port 5432}]"},
		{explain.Request{Path: "/orders", Host: "shop.test"}, "none"},
		{explain.Request{Path: "/zzzzzzzz"}, "none"},
		{explain.Request{Path: "/beta", Confined: true, Workspace: "other"}, "none"},
	} {
		if c.q.Scheme == "" {
			c.q.Scheme = "http"
		}
		e, err := g.proxy.Explain(&c.q)
		if err != nil {
			t.Fatal(err)
		}

		got := "none"
		if len(e.Nearest) > 0 {
			got = fmt.Sprint(e.Nearest[0].Route.Name, " ", e.Nearest[0].Failed)
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v:\ngot  %s\nwant %s", c.q, got, c.want)
		}
	}
}
