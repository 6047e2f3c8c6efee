package ingress_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress"
)

func TestLocationWithoutBackendIsReported(t *testing.T) {
	t.Parallel()
	validator := graphtest.NewValidator(t)
	for snippet, want := range map[string]string{
		"location ~* .css$ { expires 1y; }":                        "location ~* .css$ has no backend",
		"location /a { allow 10.0.0.0/8; deny all; }":              "location /a has no backend",
		"location /a { if ($arg_q) { return 403; } }":              "location /a has no backend",
		"location /a { rewrite ^ /b break; }":                      "location /a has no backend",
		"location /a { return 204; location /a/b { expires 1; } }": "location /a/b has no backend",
		"location /a { deny all; }":                                "",
		"location /a { internal; }":                                "",
		"location /a { rewrite ^ /b last; }":                       "",
	} {
		for _, name := range []string{"configuration-snippet", "server-snippet"} {
			g := graph.New(graph.Options{Config: graphtest.Config, Translators: ingress.Translators, Validate: validator.Validate})
			for _, o := range graphtest.Parse(t, service+manifest("a", "a.test", "Prefix", "/", "nginx/"+name+": '"+snippet+"'", "")) {
				g.Set(o.Ref, o.Object)
			}

			got := ""
			for _, u := range g.Flush() {
				for _, e := range u.Output.Events {
					if e.Reason == "UnproxiedLocation" {
						_, got, _ = strings.Cut(e.Message, name+": ")
						got, _, _ = strings.Cut(got, ",")
					}
				}
			}

			if got != want {
				t.Errorf("%s %q: got the Event %q, want %q", name, snippet, got, want)
			}
		}
	}
}
