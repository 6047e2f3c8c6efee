package ingress_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress"
)

func TestSessionCookiePaths(t *testing.T) {
	t.Parallel()
	const sticky = "nginx/affinity: cookie, "
	second := func(path, annotations string) string {
		return strings.ReplaceAll(service+manifest("b", "a.test", "ImplementationSpecific", path, annotations, ""), "web", "second")
	}
	first := service + manifest("a", "a.test", "Prefix", "/a/", sticky, "") + manifest("api", "a.test", "Prefix", "/a/api", sticky, "")
	for _, c := range [][2]string{
		{"", "<nil>"},
		{second("/", sticky), "/a <nil>"},
		{second("/b(/|$)(.*)", sticky+"nginx/rewrite-target: /$2"), "/a /b"},
		{second("/b/v[12]", sticky+"nginx/use-regex: 'true'"), "/a /b"},
		{second("/b/c", sticky+"nginx/session-cookie-path: /b"), "/a /b"},
		{second("/b", sticky+"nginx/session-cookie-name: b"), "<nil> <nil>"},
	} {
		var paths []string
		for _, e := range entitiesOf(graphtest.Translate(t, ingress.Translators, first+c[0]), "upstreams") {
			paths = append(paths, fmt.Sprint(e.Fields["sticky_sessions_cookie_path"]))
		}
		slices.Sort(paths)
		if got := strings.Join(paths, " "); got != c[1] {
			t.Errorf("with %s: got %s, want %s", c[0], got, c[1])
		}
	}
}
