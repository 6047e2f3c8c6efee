package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	// shortList is the length of the list in the baseline of a row with a long one.
	shortList = 10
	// listRequests is the number of distinct requests of such rows. It exceeds the route cache.
	listRequests = 10_000
)

// listRows compares each kind of long list with a short one.
func (s *stack) listRows() []testCase {
	regex := s.routeList(`{"paths":["~/(?i)r0/app$ITEM/orders/[^/]+"],"strip_path":false}`)
	header := s.routeList(`{"expression":"http.path ^= \"/r0/\" && http.headers.x_tenant == \"t$ITEM\""}`)
	query := s.routeList(`{"expression":"http.path ^= \"/r0/\" && http.queries.tenant == \"t$ITEM\""}`)
	lower := s.routeList(`{"expression":"lower(http.path) ^= \"/r0/app$ITEM/\""}`)
	expressions := []string{"--router_flavor", "expressions"}

	return slices.Concat(
		shortAndLong(regex, testCase{id: "regex", items: 2000, name: "regex routes with (?i)", path: "/app$ITEM/orders/$ID"}),
		shortAndLong(header, testCase{
			id:       "by-header",
			items:    2000,
			name:     "routes by header",
			path:     "/$ID",
			headers:  []string{"X-Tenant: t$ITEM"},
			settings: expressions,
		}),
		shortAndLong(query, testCase{id: "by-query", items: 5000, name: "routes by query", path: "/$ID?tenant=t$ITEM", settings: expressions}),
		shortAndLong(lower, testCase{id: "by-lower", items: 5000, name: "routes by lower(path)", path: "/App$ITEM/$ID", settings: expressions}),
		shortAndLong(s.openAPIList, testCase{id: "openapi", items: 1000, name: "OpenAPI paths", path: "/accounts/$ID/things$ITEM"}),
		shortAndLong(s.allowList, testCase{id: "ip-ranges", items: 75_000, name: "ranges in ip-restriction"}),
		shortAndLong(s.trustedList, testCase{id: "trusted-ips", items: 5000, name: "trusted_ips", headers: []string{"X-Real-IP: 192.0.2.1"}}),
		shortAndLong(s.originList, testCase{
			id:         "origins",
			items:      1000,
			name:       "CORS patterns",
			headers:    []string{"Origin: https://app.t$ITEM.example.com"},
			wantHeader: "Access-Control-Allow-Origin",
		}),
	)
}

// shortAndLong returns a row after its baseline. configure gives each a list with its number of items.
func shortAndLong(configure func(*testCase), long testCase) []testCase {
	short := long
	short.id += "-short"
	short.items = shortList
	long.base = short.id
	long.target = 2

	rows := []testCase{short, long}
	for i := range rows {
		c := &rows[i]
		c.name = fmt.Sprintf("%d %s", c.items, c.name)
		c.shape = hostOnly
		configure(c)
	}
	return rows
}

func (s *stack) routeList(route string) func(*testCase) {
	return func(c *testCase) {
		c.config = `{"_format_version":"3.0","services":[{"url":"http://` + s.upstream + `","routes":[` + repeatItem(route, c.items) + `]}]}`
	}
}

func (s *stack) openAPIList(c *testCase) {
	const path = `"/r0/accounts/{account}/things$ITEM":{"get":{"responses":{"200":{"description":"ok"}},
  "parameters":[{"name":"account","in":"path","required":true,"schema":{"type":"integer"}}]}}`
	spec := `{"openapi":"3.0.3","info":{"title":"t","version":"1"},"paths":{` + repeatItem(path, c.items) + `}}`
	c.config = s.withPlugins(`{"name":"oas-validation","config":{"api_spec_encoded":false,"api_spec":` + strconv.Quote(spec) + `}}`)
}

func (s *stack) allowList(c *testCase) {
	c.config = s.withPlugins(`{"name":"ip-restriction","config":{"allow":["` + strings.Join(addressRanges(c.items), `","`) + `"]}}`)
}

func (s *stack) trustedList(c *testCase) {
	c.config = s.declarativeConfig("", 1, 1)
	c.nodeSettings = []string{"--trusted_ips", strings.Join(addressRanges(c.items), ",")}
}

func (s *stack) originList(c *testCase) {
	origins := repeatItem(`"https://[a-z]+\\.t$ITEM\\.example\\.com"`, c.items)
	c.config = s.withPlugins(`{"name":"cors","config":{"origins":[` + origins + `]}}`)
}

// addressRanges returns ranges that cannot be merged. The last contains the client.
func addressRanges(count int) []string {
	var ranges []string
	for i := range count - 1 {
		ranges = append(ranges, fmt.Sprintf("10.%d.%d.%d/27", i/1024, i/4%256, i%4*64))
	}
	return append(ranges, "127.0.0.0/8")
}

// repeatItem joins copies of template with commas, and replaces $ITEM with the index of each.
func repeatItem(template string, count int) string {
	items := make([]string, count)
	for i := range items {
		items[i] = strings.ReplaceAll(template, "$ITEM", strconv.Itoa(i))
	}
	return strings.Join(items, ",")
}

// expand replaces the variables in the path or a header of a row's nth request.
func (c testCase) expand(text string, n int) string {
	if c.items == 0 {
		return text
	}
	text = strings.ReplaceAll(text, "$ITEM", strconv.Itoa(n*routeStep%c.items))
	return strings.ReplaceAll(text, "$ID", strconv.Itoa(n))
}
