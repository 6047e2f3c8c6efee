package proxy_test

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// forEachLimiter runs a test for each plugin that has counted_statuses. limiter returns the fields of a
// config that admits 2 requests a year, and counts 2xx and 404.
func forEachLimiter(t *testing.T, test func(t *testing.T, limiter func(more string) string)) {
	t.Helper()
	for name, limits := range map[string]string{
		"rate-limiting":          `"year":2`,
		"rate-limiting-advanced": `"limit":[2],"window_size":[31536000],"window_type":"fixed"`,
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(more string) string {
				return fmt.Sprintf(`"name":%q,"config":{%s,"counted_statuses":["2xx",404]%s}`, name, limits, more)
			})
		})
	}
}

// statusServer responds with the status that the path names, and otherwise closes the connection.
func statusServer(t *testing.T) string {
	t.Helper()
	return testServer(t, func(w http.ResponseWriter, r *http.Request) {
		status, err := strconv.Atoi(r.URL.Path[1:])
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", "text/plain")
		w.WriteHeader(status)
	})
}

// quotaAfter requests each path, and returns each response's status and remaining quota.
func (g *gateway) quotaAfter(paths string) string {
	g.t.Helper()
	var got []string
	for path := range strings.FieldsSeq(paths) {
		r := g.get(path)
		outcome := fmt.Sprint(r.StatusCode, ":", cmp.Or(r.Header.Get("RateLimit-Remaining"), "-"))
		if r.Header.Get("X-Cache-Status") == "Hit" {
			outcome += ":hit"
		}
		got = append(got, outcome)
	}
	return strings.Join(got, " ")
}

func TestOnlyCountedStatusesUseQuota(t *testing.T) {
	t.Parallel()
	api := statusServer(t)
	const onRefused = `,"route":2`
	lua := func(plugin, code string) string {
		return fmt.Sprintf(`"name":%q,"config":{"header_filter":[%q]}`, plugin, code) + onRefused
	}

	for _, c := range []struct{ name, config, fields, other, paths, want string }{
		{name: "upstream", paths: "/500 /broken /403 /404 /broken /200 /500 /200", want: "500:2 502:2 403:2 404:1 502:1 200:0 429:0 429:0"},
		{
			name:   "hidden headers",
			config: `,"hide_client_headers":true`,
			paths:  "/broken /broken /broken /200 /200 /200",
			want:   "502:- 502:- 502:- 200:- 200:- 429:-",
		},
		{
			name:  "request-termination on a consumer",
			other: `"name":"request-termination","consumer":{"id":"` + numberedID(1) + `"},"config":{"status_code":403}` + onRefused,
			paths: "/other /other /other /200",
			want:  "403:2 403:2 403:2 200:1",
		},
		{
			name:  "acl before",
			other: `"name":"acl","config":{"allow":["paid"]}` + onRefused,
			paths: "/other /other /other /200",
			want:  "401:- 401:- 401:- 200:1",
		},
		{
			name:   "acl after",
			fields: `,"ordering":{"before":{"access":["acl"]},"after":{"access":["key-auth"]}}`,
			other:  `"name":"acl","config":{"allow":["paid"]}` + onRefused,
			paths:  "/other /other /other /200",
			want:   "401:2 401:2 401:2 200:1",
		},
		{
			name: "cache hits", other: `"name":"proxy-cache","config":{"strategy":"memory"}`,
			paths: "/301 /301 /301 /200 /200 /200", want: "301:2 301:2:hit 301:2:hit 200:1 200:0:hit 429:0",
		},
		{name: "a later filter makes it fail", other: lua("post-function", "kong.response.set_status(500)"), paths: "/other/200 /200", want: "500:2 200:1"},
		{name: "a later filter makes it succeed", other: lua("post-function", "kong.response.set_status(200)"), paths: "/other/500 /200", want: "200:1 200:0"},
		{name: "an earlier filter fails", other: lua("pre-function", "error('broken')"), paths: "/other/200 /200", want: "500:2 200:1"},
		{
			name:   "log-only",
			fields: `,"log_only":true`,
			other:  lua("post-function", "kong.response.set_status(500)"),
			paths:  "/other/200 /200",
			want:   "500:- 200:-",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			forEachLimiter(t, func(t *testing.T, limiter func(string) string) {
				g := newGateway(t, nil)
				g.serve(g.put("services", 1, `"url":%q,"retries":0`, api),
					g.put("routes", 1, `"paths":["/"],"service":1`),
					g.put("routes", 2, `"paths":["/other"],"service":1`),
					g.put("consumers", 1, `"username":"guest"`), g.put("plugins", 1, `"name":"key-auth","config":{"anonymous":"guest"}`),
					g.put("plugins", 2, "%s", limiter(c.config)+c.fields))
				if c.other != "" {
					g.apply(g.put("plugins", 3, "%s", c.other))
				}

				if got := g.quotaAfter(c.paths); got != c.want {
					t.Errorf("%s got %s, want %s", c.paths, got, c.want)
				}
			})
		})
	}
}

func TestClientThatLeavesStaysCounted(t *testing.T) {
	t.Parallel()
	forEachLimiter(t, func(t *testing.T, limiter func(string) string) {
		arrived := make(chan struct{})
		api := testServer(t, func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/slow" {
				close(arrived)
				<-r.Context().Done()
			}
		})
		statuses := make(chan int, 2)
		g := newGateway(t, nil, statusRecorderPlugin(statuses))
		g.serve(g.put("services", 1, `"url":%q`, api), g.put("routes", 1, `"paths":["/"],"service":1`),
			g.put("plugins", 1, "%s", limiter("")), g.put("plugins", 2, `"name":"listening"`))
		conn := g.dialAndSend("GET /slow HTTP/1.1\r\nHost: a\r\n\r\n", time.Minute)
		<-arrived
		_ = conn.Close()
		if status, next := <-statuses, g.quotaAfter("/"); status != 499 || next != "200:0" {
			t.Errorf("got %d and then %s, want 499 and 200:0", status, next)
		}
	})
}

// A request of the last minute fails in this one. Only the year gets it back.
func TestRefundSkipsAWindowThatHasEnded(t *testing.T) {
	t.Parallel()
	for _, limiter := range []string{
		`"name":"rate-limiting","config":{"minute":2,"year":3`,
		`"name":"rate-limiting-advanced","config":{"limit":[2,3],"window_size":[60,31536000],"window_type":"fixed"`,
	} {
		synctest.Test(t, func(t *testing.T) {
			api := testServer(t, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/slow" {
					time.Sleep(20 * time.Second)
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			})
			g := newGateway(t, nil)
			g.serve(
				g.put("services", 1, `"url":%q`, api),
				g.put("routes", 1, `"paths":["/"],"service":1`),
				g.put("plugins", 1, `%s,"counted_statuses":["2xx"]}`, limiter),
			)
			time.Sleep(50 * time.Second) // the clock starts at a full minute
			got := g.quotaAfter("/slow / / /")
			time.Sleep(time.Minute)
			got += ", " + g.quotaAfter("/ /")
			if want := "503:2 200:1 200:0 429:0, 200:0 429:0"; got != want {
				t.Errorf("%s: got %s, want %s", limiter, got, want)
			}
		})
	}
}
