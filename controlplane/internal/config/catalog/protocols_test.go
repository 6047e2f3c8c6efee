package catalog_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestHTTPPluginCoversTheMatchingWebSocketProtocol(t *testing.T) {
	w := newFixture(t)
	for websocket, covering := range map[string]string{"ws": "http", "wss": "https"} {
		for _, protocol := range []string{"http", "https"} {
			route := w.insert("routes", schema.Object{"paths": []any{"/"}, "protocols": []any{websocket}})
			_, err := w.Insert(t.Context(), w.def("plugins"), schema.Object{"name": "key-auth", "route": ref(route), "protocols": []any{protocol}})
			if want := protocol == covering; (err == nil) != want {
				t.Errorf("%s plugin on a %s route: got %v, want accepted %t", protocol, websocket, err, want)
			}
		}
	}
}
