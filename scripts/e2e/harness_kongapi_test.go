package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// fakeKong serves fixed Admin API responses to callers with the token "secret".
func fakeKong(t *testing.T, configuration string, lists map[string]string) (flags string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch list, ok := lists[r.URL.Path]; {
		case r.Method != http.MethodGet:
			t.Errorf("%s %s would change Kong", r.Method, r.URL)
		case r.Header.Get("Kong-Admin-Token") != "secret":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/":
			_, _ = fmt.Fprintf(w, `{"version":"3.9.3","configuration":%s}`, configuration)
		case ok:
			_, _ = fmt.Fprintf(w, `{"data":[%s],"next":null}`, list)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return " --header Kong-Admin-Token:secret --from " + server.URL
}
