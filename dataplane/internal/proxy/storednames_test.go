package proxy_test

import (
	"fmt"
	"net/http"
	"testing"
)

func TestStoredNamesWithControlCharactersAreEncoded(t *testing.T) {
	t.Parallel()
	api := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprint(w, r.Header["X-Consumer-Username"], r.Header["X-Consumer-Custom-Id"], r.Header["X-Consumer-Groups"])
	})
	owner := fmt.Sprintf(`"consumer":{"id":%q}`, numberedID(1))
	g := newGateway(t, nil)
	g.serve(g.put("services", 1, `"url":%q`, api), g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("consumers", 1, `"username":"a\nb","custom_id":"42\r"`), g.put("keyauth_credentials", 1, `"key":"k",%s`, owner),
		g.put("acls", 1, `"group":"x\r",%s`, owner), g.put("plugins", 1, `"name":"key-auth"`), g.put("plugins", 2, `"name":"acl","config":{"allow":["x\r"]}`))
	check := func(want string) {
		t.Helper()
		if got := g.get("/", "Apikey: k").body; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	check("[a%0Ab] [42%0D] [x%0D]")
	g.apply(g.put("acls", 2, `"group":"y ü",%s`, owner))
	check("[a%0Ab] [42%0D] [x%0D, y ü]")
}
