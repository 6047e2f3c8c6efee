package proxy_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
)

// splitRoute returns route 1, whose backends are services 1 and 2. Each responds with its number.
func splitRoute(t *testing.T, g *gateway) []config.Change {
	changes := []config.Change{g.put("routes", 1, `"paths":["/"]`)}
	for n := 1; n <= 2; n++ {
		url := testServer(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/plain")
			_, _ = fmt.Fprint(w, n)
		})
		changes = append(changes, g.put("services", n, `"url":%q`, url), g.put("route_backends", n, `"route":1,"service":%d`, n))
	}
	return changes
}

func TestOAuth2TokenCoversAllBackends(t *testing.T) {
	g := newGateway(t, nil)
	id := numberedID(1)
	g.serve(append(splitRoute(t, g),
		g.put("services", 3, `"url":%q`, pathServer(t)),
		g.put("routes", 2, `"paths":["/second"],"service":2`),
		g.put("consumers", 1, `"username":"app"`),
		g.put("oauth2_credentials", 1, `"name":"app","consumer":{"id":%q}`, id),
		g.put("oauth2_tokens", 1, `"access_token":"first","service":1,"expires_in":0,"credential":{"id":%q}`, id),
		g.put("oauth2_tokens", 3, `"access_token":"third","service":3,"expires_in":0,"credential":{"id":%q}`, id),
		g.put("plugins", 1, `"name":"oauth2","config":{"enable_client_credentials":true}`),
	)...)
	for _, c := range []struct {
		path, token string
		want        int
	}{{"/", "first", 200}, {"/", "third", 401}, {"/second", "first", 401}} {
		for range 40 {
			if r := g.get(c.path, "Authorization: Bearer "+c.token); r.StatusCode != c.want {
				t.Fatalf("%s with the token of the %s service: got %s, want %d", c.path, c.token, r.Status, c.want)
			}
		}
	}
}

func TestBackendsHaveTheirOwnCacheEntries(t *testing.T) {
	for _, scopes := range [][]string{{`"route":1`}, {`"service":1`, `"service":2`}} {
		g := newGateway(t, nil)
		changes := splitRoute(t, g)
		for i, scope := range scopes {
			changes = append(changes, g.put("plugins", i+1, `"name":"proxy-cache","config":{"strategy":"memory"},%s`, scope))
		}
		g.serve(changes...)
		seen := map[string]int{}
		for range 60 {
			r := g.get("/")
			seen[r.Header.Get("X-Cache-Status")+" "+r.body]++
		}
		if len(seen) != 4 || seen["Miss 1"] != 1 || seen["Miss 2"] != 1 {
			t.Errorf("cache on %v: got %v, want one miss and then hits for each backend", scopes, seen)
		}
	}
}

func TestFunctionsReceiveFilteredHeaders(t *testing.T) {
	url := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		event, _ := io.ReadAll(r.Body)
		_ = json.NewEncoder(w).Encode([]any{r.Header, string(event)})
	})
	port := url[strings.LastIndex(url, ":")+1:]
	lambda := `"name":"aws-lambda","config":{"aws_region":"r","aws_key":"k","aws_secret":"s","function_name":"f","host":"127.0.0.1","disable_https":true,"port":` +
		port
	for _, plugin := range []string{
		lambda + `,"forward_request_headers":true}`,
		lambda + `,"awsgateway_compatible":true}`,
		`"name":"azure-functions","config":{"appname":"127","functionname":"f","https":false,"hostdomain":"0.0.1:` + port + `"}`,
	} {
		g := newGateway(t, nil)
		g.serve(
			g.put("routes", 1, `"paths":["/"],"filters":{"request_headers":{"remove":["X-Admin"],"add":[{"name":"X-Tenant","value":"added"}]}}`),
			g.put("plugins", 1, "%s", plugin),
		)
		if r := g.get("/", "X-Admin: forged"); strings.Contains(r.body, "forged") || !strings.Contains(r.body, "added") {
			t.Errorf("%s: the function received %s, want the added header and not the removed one", plugin, r.body)
		}
	}
}
