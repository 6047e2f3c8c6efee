package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// apiTraffic is a kind of request to an API. As in real traffic, names and enumerations repeat, while IDs, amounts,
// times and texts differ between values and between requests.
type apiTraffic struct {
	name string
	// goal is the highest acceptable ratio to ModSecurity's CPU time.
	goal float64
	// generate returns a query or a JSON body whose last value ends with suffix.
	generate func(v apiValues, suffix string) (query, body string)
}

func jsonTraffic(name string, size int, goal float64) apiTraffic {
	return apiTraffic{name, goal, func(v apiValues, suffix string) (_, body string) { return "", v.orders(size, suffix) }}
}

var (
	apiGet        = apiTraffic{"GET", 0.4, apiValues.search}
	apiSmallJSON  = jsonTraffic("1 kB of JSON", 1000, 0.2)
	apiMediumJSON = jsonTraffic("10 kB of JSON", 10_000, 0.125)
	apiLargeJSON  = jsonTraffic("100 kB of JSON", 100_000, 0.055)
	apiLargeText  = apiTraffic{"100 kB of text in one value", 0.6, func(v apiValues, suffix string) (_, body string) {
		return "", `{"text":"` + v.prose(100_000) + suffix + `"}`
	}}
	// apiTunedJSON goes to a route with tunedFirewall.
	apiTunedJSON = jsonTraffic("10 kB of JSON, with an own rule and an exclusion", 10_000, 0.125)

	apiTraffics = []apiTraffic{apiGet, apiSmallJSON, apiMediumJSON, apiTunedJSON, apiLargeJSON, apiLargeText}
)

const (
	proseWords = `the a our your this that each and or but with without for from to of in on after before until when because is was are has will
		should can arrived ordered packed delivered changed returned asked prefers needs customer parcel invoice address warehouse driver morning evening
		Monday Friday week door neighbor garden kitchen table chair lamp bottle jacket blanket small large blue green wooden steel second early late
		please thanks again carefully already only very café doesn't we're 12 250 3.5`
	firstNames = "Ada Bruno Chloé Dmitri Elena Farid Grace Hiro Ines Jonas Kavya Liam Marta Noor Oscar Priya"
	lastNames  = "Almeida Becker Chen Dubois Eriksen Fofana García Haddad Ivanov Jones Kowalski Lee Müller Novak Okafor Patel"
	cities     = "Lisbon Hamburg Taipei Lyon Bergen Dakar Sevilla Beirut Leeds Kraków Busan Zürich Lagos Pune"
)

// apiValues generates the values of one request.
type apiValues struct{ *rand.Rand }

func (v apiValues) oneOf(words string) string {
	list := strings.Fields(words)
	return list[v.IntN(len(list))]
}

func (v apiValues) id() string {
	return fmt.Sprintf("%08x-%04x-4%03x-a%03x-%012x", v.Uint32(), v.IntN(1<<16), v.IntN(1<<12), v.IntN(1<<12), v.Int64N(1<<48))
}

func (v apiValues) timestamp() string {
	return time.Unix(1_700_000_000+v.Int64N(50_000_000), 0).UTC().Format(time.RFC3339)
}

// prose returns sentences of at least size bytes.
func (v apiValues) prose(size int) string {
	words := strings.Fields(proseWords)
	var b strings.Builder
	b.WriteString(v.oneOf(firstNames))
	for b.Len() < size {
		switch v.IntN(16) {
		case 0:
			b.WriteString(". " + v.oneOf(firstNames))
		case 1:
			b.WriteString(",")
		}
		b.WriteString(" " + words[v.IntN(len(words))])
	}
	return b.String() + "."
}

func (v apiValues) search(suffix string) (query, _ string) {
	return fmt.Sprintf("?customer=%s&status=%s&since=%s&page=%d&sort=-created_at&q=%s+%s%s", v.id(), v.oneOf("open paid shipped"), v.timestamp(),
		1+v.IntN(200), v.oneOf("blue green wooden steel"), v.oneOf("table chair lamp bottle"), suffix), ""
}

// orders returns a JSON document of about size bytes.
func (v apiValues) orders(size int, suffix string) string {
	var list []string
	for length := 0; length < size-250; { // an order has about 500 bytes
		order := v.order()
		list = append(list, order)
		length += len(order) + 1
	}
	return `{"orders":[` + strings.Join(list, ",") + `],"batch":"` + v.id() + suffix + `"}`
}

func (v apiValues) order() string {
	first, last := v.oneOf(firstNames), v.oneOf(lastNames)
	customer := fmt.Sprintf(`{"name":"%s %s","email":"%s%d@example.com","phone":"+44 20 7946 %04d"}`,
		first, last, strings.ToLower(last), v.IntN(1000), v.IntN(10_000))
	address := fmt.Sprintf(`{"street":"%d %s Road","city":"%s","postcode":"%05d"}`, 1+v.IntN(300), v.oneOf(lastNames), v.oneOf(cities), v.IntN(100_000))
	item := func() string {
		return fmt.Sprintf(`{"sku":"SKU-%06d","quantity":%d,"price":%d.%02d}`, v.IntN(1_000_000), 1+v.IntN(9), v.IntN(500), v.IntN(100))
	}
	return fmt.Sprintf(`{"id":"%s","created_at":"%s","status":"%s","gift":%t,"customer":%s,"address":%s,"items":[%s,%s],"note":"%s"}`,
		v.id(), v.timestamp(), v.oneOf("open paid shipped"), v.IntN(5) == 0, customer, address, item(), item(), v.prose(40+v.IntN(60)))
}

// falseAlarm is the status of a request in which random words look like SQL, which is rare. All rules have run by then, so it is measured too.
const falseAlarm = http.StatusForbidden

// apiClient sends requests from one source address. Clients with the same address send the same sequence.
type apiClient struct {
	source    net.IP
	target    string
	transport *http.Transport
	// upstreamBody shows that the upstream responded.
	upstreamBody string
	sent         atomic.Uint64
}

// newAPIClient returns a client at 127.0.0.host for a path of a proxy.
func (s *stack) newAPIClient(host byte, proxy proxyKind, path string) *apiClient {
	source := net.IP{127, 0, 0, host}
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: source}}
	transport := &http.Transport{DialContext: dialer.DialContext, MaxIdleConnsPerHost: 64, ResponseHeaderTimeout: 2 * time.Minute}
	s.closers = append(s.closers, transport.CloseIdleConnections)
	return &apiClient{source: source, target: "http://" + s.httpAddr[proxy] + path, transport: transport, upstreamBody: s.responseBody}
}

// send sends the next request, and returns its status, which must be one of want. suffix ends the request's last value.
func (c *apiClient) send(ctx context.Context, t apiTraffic, suffix string, want ...int) (int, error) {
	v := apiValues{rand.New(rand.NewPCG(uint64(c.source[3]), c.sent.Add(1)))}
	query, body := t.generate(v, suffix)
	method := http.MethodGet
	headers := slices.Concat(browserHeaders, []string{"Authorization: Bearer " + v.id(), "X-Request-Id: " + v.id()})
	if body != "" {
		method = http.MethodPost
		headers = append(headers, "Content-Type: application/json")
	}

	request, err := newRequest(ctx, method, c.target+"/v1/shops/"+v.id()+"/orders"+query, body, headers)
	if err != nil {
		return 0, err
	}
	request.Host = "api.example.com"
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return 0, err
	}

	text, err := io.ReadAll(response.Body)
	if err := errors.Join(err, response.Body.Close()); err != nil {
		return 0, err
	}

	switch {
	case !slices.Contains(want, response.StatusCode):
		return 0, fmt.Errorf("%s to %s: status %d, want one of %v", t.name, c.target, response.StatusCode, want)
	case response.StatusCode == http.StatusOK && string(text) != c.upstreamBody:
		return 0, fmt.Errorf("%w %.80q", errResponse, text)
	}
	return response.StatusCode, nil
}
