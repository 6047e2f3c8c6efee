package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// transformingGateway serves the routes /1 to /4 with one global plugin.
func transformingGateway(t *testing.T, plugin string) *gateway {
	t.Helper()
	url := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/abort":
			panic(http.ErrAbortHandler)
		case "/endless":
			w.WriteHeader(http.StatusInternalServerError)
			_, _ = io.WriteString(w, "trace")
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		default:
			_, _ = io.WriteString(w, `{"a":{"b":[1],"c":2}}`)
		}
	})
	g := newGateway(t, nil)
	g.serve(g.put("services", 1, `"url":%q,"retries":0`, url), g.put("plugins", 9, "%s", plugin))
	for i, fields := range []string{
		`"name":"proxy-cache","config":{"strategy":"memory"}`,
		`"name":"key-auth"`,
		`"name":"request-termination","config":{"status_code":429,"message":"Slow down"}`,
		`"name":"pre-function","config":{"access":["error('private')"]}`,
	} {
		n := i + 1
		g.apply(g.put("routes", n, `"paths":["/%d"],"service":1`, n), g.put("plugins", n, `"route":%d,%s`, n, fields))
	}
	return g
}

func TestExitTransformer(t *testing.T) {
	t.Parallel()
	const plugin = `"name":"exit-transformer","config":{"handle_unknown":%t,"handle_unexpected":%[1]t,
		"functions":["return function(s, b, h) return 418, {s, b.message}, h end"]}`
	g := transformingGateway(t, fmt.Sprintf(plugin, true))
	for path, want := range map[string]string{
		"/nowhere": `418 [404,"no Route matched with those values"]`,
		"/%":       `418 [400,"Bad request"]`,
		"/1":       `200 {"a":{"b":[1],"c":2}}`,
		"/1/abort": `418 [502,"An invalid response was received from the upstream server"]`,
		"/2":       `418 [401,"No API key found in request"]`,
		"/3":       `418 [429,"Slow down"]`,
		"/4":       `418 [500,"An unexpected error occurred"]`,
	} {
		for _, accept := range []string{"*/*", "text/html"} {
			r := g.get(path, "Accept: "+accept)
			if got := fmt.Sprintf("%d %s", r.StatusCode, r.body); got != want {
				t.Errorf("%s as %s: got %s, want %s", path, accept, got, want)
			}
		}
	}
	g.apply(g.put("plugins", 9, plugin, false))
	g.wantStatus("/nowhere", 404)
	g.wantStatus("/%", 400)
	g.wantStatus("/1/abort", 418)
}

func TestAdvancedResponseTransformerWithCacheAndErrors(t *testing.T) {
	t.Parallel()
	g := transformingGateway(t, `"name":"response-transformer-advanced","config":{"dots_in_keys":false,"allow":{"json":["a.b","message"]},
		"append":{"json":["a.b:x"],"if_status":["200"]},"replace":{"body":"{\"message\":\"sorry\"}","if_status":["500-599"]}}`)
	get := func(path, want string) response {
		r := g.get(path)
		if r.body != want {
			t.Errorf("%s: got %d %s, want %s", path, r.StatusCode, r.body, want)
		}
		return r
	}
	get("/1/endless", `{"message":"sorry"}`)
	get("/1/abort", `{"message":"sorry"}`)
	get("/2", `{"message":"No API key found in request"}`)
	testkit.Eventually(t, func() error {
		if got := get("/1", `{"a":{"b":[1,"x"]}}`).Header.Get("X-Cache-Status"); got != "Hit" {
			return fmt.Errorf("cache status %q, want Hit", got)
		}
		return nil
	})
}
