package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// Kong's nginx template turns underscores_in_headers on, and leaves ignore_invalid_headers at nginx's default.
func TestHeaderNamesMatchNginx(t *testing.T) {
	t.Parallel()
	up := newEcho(t, "up")
	names := []string{"a-b", "a_b"}
	var lookalikes []string
	for _, c := range "!#$%&'*+.^`|~" {
		names = append(names, "a"+string(c)+"b", string(c)+"a")
		for _, name := range []string{
			"X-Consumer-ID", "X-Credential-Identifier", "X-Anonymous-Consumer", "X-Authenticated-Groups", "X-Forwarded-For", "X-Real-IP",
		} {
			lookalikes = append(lookalikes, strings.Replace(name, "-", string(c), 1), strings.ReplaceAll(name, "-", string(c)))
		}
	}
	for setting, directive := range map[string]string{"": "", "off": "ignore_invalid_headers off;"} {
		nginx, sluice := process.FreeAddress(), process.FreeAddress()
		serveWithNginx(t, nginx, fmt.Sprintf("access_log off; underscores_in_headers on; %s server { listen %s; location / { proxy_pass %s; } }",
			directive, nginx, up.URL))
		want := forwardedNames(t, nginx, false, names)
		if len(want) < 2 {
			t.Fatalf("nginx forwarded %q, want at least a-b and a_b", want)
		}
		startInFrontOf(t, up.URL, "KONG_PROXY_LISTEN="+sluice+" http2", "KONG_NGINX_PROXY_IGNORE_INVALID_HEADERS="+setting)
		for _, http2 := range []bool{false, true} {
			if diff := cmp.Diff(want, forwardedNames(t, sluice, http2, slices.Concat(names, lookalikes))); diff != "" {
				t.Errorf("%q, HTTP/2 %t (-nginx +ours):\n%s", directive, http2, diff)
			}
		}
	}
}

// forwardedNames sends headers through a proxy to an echo server, and returns the names that arrive.
func forwardedNames(t *testing.T, address string, http2 bool, names []string) []string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		request.Header.Set(name, "1")
	}
	transport := &http.Transport{Protocols: new(http.Protocols), DisableKeepAlives: true}
	transport.Protocols.SetHTTP1(!http2)
	transport.Protocols.SetUnencryptedHTTP2(http2)
	r, err := transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	var echoed struct{ Headers http.Header }
	if err := json.NewDecoder(r.Body).Decode(&echoed); err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return echoed.Headers.Get(name) == "" })
}
