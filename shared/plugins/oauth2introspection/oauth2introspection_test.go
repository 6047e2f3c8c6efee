package oauth2introspection

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// newGateway returns a plugin whose endpoint knows the token "good", which lasts 100 seconds and is not
// for /admin, and the number of calls to that endpoint.
func newGateway(t *testing.T, members string) (*pdktest.Plugin, *atomic.Int32) {
	calls := new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		calls.Add(1)
		_ = json.NewEncoder(w).Encode(schema.Object{
			"active": r.FormValue("token") == "good" && r.Header.Get("X-Request-Path") != "/admin",
			"exp":    pdktest.Start.Unix() + 100, "username": "alice", "client_id": "app", "echo": r.Header.Get("Extra") + r.FormValue("token_type_hint"),
		})
	}))
	t.Cleanup(server.Close)
	view := pdktest.NewView(pdktest.NewEntity(t, entity.Consumers, schema.Object{"username": "shop", "custom_id": "app"}))
	config := fmt.Sprintf(`{"introspection_url":%q,"authorization_value":"a",%s}`, server.URL, members)
	return pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: config, View: view}), calls
}

func TestUpstreamRequest(t *testing.T) {
	g, _ := newGateway(t, `"consumer_by":"client_id","custom_claims_forward":["echo"],"custom_introspection_headers":{"Extra":"a"},"token_type_hint":"b"`)
	for _, r := range []pdktest.Request{
		{Header: [][2]string{{"Authorization", "bearer good"}, {"X-Credential-Scope", "admin"}}},
		{Path: "/?access_token=good"},
		{Method: "POST", Header: [][2]string{{"Content-Type", "application/json"}}, Body: `{"access_token":"good"}`},
	} {
		sent := g.Do(r).Upstream
		for name, want := range map[string]string{
			"X-Consumer-Username":     "shop",
			"X-Credential-Identifier": "alice",
			"X-Credential-Client-ID":  "app",
			"X-Credential-Echo":       "ab",
			"X-Credential-Scope":      "",
		} {
			if got := sent.Get(name); got != want {
				t.Errorf("%v: %s = %q, want %q", r, name, got, want)
			}
		}
		if strings.Contains(fmt.Sprint(sent), "good") {
			t.Errorf("the token reached the upstream: %v", sent)
		}
	}
}

func TestCache(t *testing.T) {
	g, calls := newGateway(t, `"introspect_request":true`)
	for _, step := range []struct {
		path                  string
		second, status, calls int
	}{{"/", 0, 200, 1}, {"/", 29, 200, 1}, {"/admin", 29, 401, 2}, {"/", 90, 200, 3}, {"/", 100, 401, 4}} {
		r := g.Do(pdktest.Request{Path: step.path + "?access_token=good", At: pdktest.Start.Add(time.Duration(step.second) * time.Second)})
		if r.Status != step.status || int(calls.Load()) != step.calls {
			t.Errorf("%+v: got status %d after %d calls", step, r.Status, calls.Load())
		}
	}
}
