package proxy_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// greetingPlugin returns a plugin that runs before the cache and copies the request's User into response headers.
func greetingPlugin() *pdk.Plugin {
	p := latePlugin(pdk.Phases{Access: func(x *pdk.Exchange) error {
		if user := x.Request.Header.Get("User"); user != "" {
			for _, name := range []string{"User", "Link", "Location", "Late"} {
				x.Response.Header.Set(name, user)
			}
		}
		return nil
	}})
	p.Name = "greeting"
	p.Schema.Name = p.Name
	p.Priority = 1000
	return p
}

func TestCachedResponseHasTheClientsOwnHeaders(t *testing.T) {
	const fresh, background = "max-age=6000", "max-age=600, stale-while-revalidate=6000"
	for name, test := range map[string]struct {
		directives  string
		laterStatus int
		want        string
		refreshes   bool
	}{
		"hit":                     {fresh, 200, "Hit", false},
		"refetch":                 {"max-age=600", 200, "Refresh", true},
		"revalidation":            {"max-age=600", 304, "Refresh", true},
		"stale-if-error":          {"max-age=600, stale-if-error=6000", 503, "Hit", false},
		"background refetch":      {background, 200, "Hit", true},
		"background revalidation": {background, 304, "Hit", true},
	} {
		t.Run(name, func(t *testing.T) {
			var calls atomic.Int32
			url := testServer(t, func(w http.ResponseWriter, _ *http.Request) {
				h := w.Header()
				status := http.StatusOK
				if calls.Add(1) == 1 {
					h.Set("Cache-Control", test.directives)
					h.Set("Age", "700")
				} else {
					h.Set("Cache-Control", fresh)
					status = test.laterStatus
				}

				if status == http.StatusOK {
					h.Set("Content-Type", "text/plain")
					h.Set("ETag", `"a"`)
					h.Set("Link", "upstream")
				}
				w.WriteHeader(status)
				_, _ = fmt.Fprint(w, "body")
			})

			var misses atomic.Int32
			g := newGateway(t, nil, greetingPlugin(), latePlugin(pdk.Phases{Access: func(x *pdk.Exchange) error {
				x.Response.Header.Set("Late", fmt.Sprint(misses.Add(1))) // overwrites the greeting's
				return nil
			}}))
			g.serve(
				g.put("services", 1, `"url":"%s"`, url),
				g.put("routes", 1, `"paths":["/"],"service":1`),
				g.put("plugins", 1, `"name":"proxy-cache","config":{"strategy":"memory","cache_control":true},"ordering":{"before":{"access":["late"]}}`),
				g.put("plugins", 2, `"name":"greeting"`),
				g.put("plugins", 3, `"name":"late"`),
			)

			check := func(user, status string) {
				t.Helper()
				h := g.get("/", "User: "+user).Header
				got := fmt.Sprint(h["X-Cache-Status"], h["User"], h["Link"], len(h["Late"]))
				want := fmt.Sprintf("[%s] [%s] [%s] 1", status, user, strings.TrimSpace(user+" upstream"))
				if got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			}

			check("ann", "Miss")
			check("bob", test.want)
			if test.refreshes {
				testkit.WaitFor(t, "the entry to be refreshed", func() bool { return g.get("/", "User: bob").Header.Get("Cache-Control") == fresh })
			}
			check("cy", "Hit")
			check("", "Hit")
		})
	}
}

func TestClientsOwnSingletonHeaderReplacesTheStoredOne(t *testing.T) {
	g := newGateway(t, nil, greetingPlugin())
	g.serveCached(t, "public", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "upstream")
		_, _ = fmt.Fprint(w, "new")
	}, g.put("plugins", 2, `"name":"greeting"`))
	g.wantCached("200 Refresh new")
	h := g.get("/", "User: bob").Header
	if got, want := fmt.Sprint(h["X-Cache-Status"], h["Location"]), "[Hit] [bob]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestUpstreamsSingletonHeaderIsStoredAlthoughAPluginHidIt(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusNotModified} {
		g := newGateway(t, nil, greetingPlugin())
		g.serveCached(t, "public", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "upstream")
			w.WriteHeader(status)
			_, _ = fmt.Fprint(w, "new")
		}, g.put("plugins", 2, `"name":"greeting"`))
		for _, step := range [][2]string{{"bob", "[Refresh] [bob]"}, {"", "[Hit] [upstream]"}} {
			h := g.get("/", "User: "+step[0]).Header
			if got := fmt.Sprint(h["X-Cache-Status"], h["Location"]); got != step[1] {
				t.Errorf("status %d, user %q: got %s, want %s", status, step[0], got, step[1])
			}
		}
	}
}

func TestHeaderFromLuaIsNotStored(t *testing.T) {
	const config = `{"access":["kong.response.set_header('User', kong.request.get_header('User') or 'ann')"]}`
	for _, plugin := range []string{"pre-function", "post-function"} {
		g := newGateway(t, nil)
		g.serveCached(t, "public", nil, g.put("plugins", 2, `"name":%q,"config":%s`, plugin, config))
		h := g.get("/", "User: bob", "Cache-Control: max-stale=6000").Header
		if got, want := fmt.Sprint(h["X-Cache-Status"], h["User"]), "[Hit] [bob]"; got != want {
			t.Errorf("%s: got %s, want %s", plugin, got, want)
		}
	}
}
