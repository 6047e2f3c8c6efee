package pdk_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

func TestForbidSharing(t *testing.T) {
	for given, want := range map[string]string{
		"ETag: a":                             "ETag: a\nCache-Control: private",
		"Cache-Control: public, max-age=3600": "Cache-Control: private, max-age=3600",
		"Cache-Control: no-store":             "Cache-Control: private, no-store",
		"Cache-Control: PUBLIC,,S-Maxage=5\nCache-Control: immutable":        "Cache-Control: private, immutable",
		`Cache-Control: private="A, B", no-cache="C, public"`:                `Cache-Control: private, no-cache="C, public"`,
		"Cloudflare-CDN-Cache-Control: max-age=5\nX-Accel-Expires: 5":        "Cache-Control: private",
		"Surrogate-Control: max-age=5, content=\"ESI/1.0\"\nEdge-Control: 1": "Surrogate-Control: no-store, content=\"ESI/1.0\"\nCache-Control: private",
	} {
		x := new(pdk.Exchange)
		for line := range strings.SplitSeq(given, "\n") {
			name, value, _ := strings.Cut(line, ": ")
			x.Response.Header.Add(name, value)
		}
		x.Response.Personal = true
		x.ForbidSharing()

		var lines []string
		for _, f := range x.Response.Header.Fields() {
			lines = append(lines, f.Name+": "+f.Value)
		}
		if got := strings.Join(lines, "\n"); got != want {
			t.Errorf("%q became %q, want %q", given, got, want)
		}
	}
}
