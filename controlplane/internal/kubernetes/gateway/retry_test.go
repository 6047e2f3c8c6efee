package gateway_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const retryPluginManifest = "kind: KongPlugin\nmetadata: {name: again}\nplugin: retry\n---\n"

// retryManifests returns a route whose first rule has the given members, and whose second rule is plain.
func retryManifests(annotations, members string) string {
	const backend = "backendRefs: [{name: api, port: 80}]"
	rules := "rules: [{matches: [{path: {value: /a}}], " + members + ", " + backend + "}, {" + backend + "}]"
	return base + gatewayManifest("web", httpListener) + retryPluginManifest + routeManifest("name: r, annotations: {"+annotations+"}", rules)
}

func (c *cluster) pluginsNamed(name string) []schema.Object {
	return slices.DeleteFunc(c.entities("plugins"), func(plugin schema.Object) bool { return plugin["name"] != name })
}

// wantOneDroppedRule checks that one rule refuses requests, and that an Event gives the reason.
func (c *cluster) wantOneDroppedRule(reason string) {
	c.t.Helper()
	if got := len(c.pluginsNamed("request-termination")); got != 1 {
		c.t.Errorf("%d routes refuse requests, want 1", got)
	}

	var messages []string
	for _, u := range c.units {
		for _, e := range u.Output.Events {
			messages = append(messages, e.Message)
		}
	}
	if got := strings.Join(messages, "\n"); !strings.Contains(got, "Dropped Rule spec.rules[0]: "+reason) {
		c.t.Errorf("the Events are %q, want one with %q", got, reason)
	}
}

func TestRetry(t *testing.T) {
	for retry, want := range map[string]schema.Object{
		"{}":                  {"retries": int64(1)},
		"{attempts: 0}":       {"retries": int64(0)},
		"{attempts: 100}":     {"retries": int64(100)},
		"{codes: []}":         {"retries": int64(1)},
		"{codes: [400, 599]}": {"retries": int64(1), "statuses": []any{int64(400), int64(599)}, "on": []any{"connect", "timeout", "reset", "status"}},
		"{backoff: 0s}":       {"retries": int64(1), "backoff": int64(0), "max_backoff": int64(0)},
		"{backoff: 1s500ms}":  {"retries": int64(1), "backoff": int64(3000), "max_backoff": int64(15000)},
		"{backoff: 30m}":      {"retries": int64(1), "backoff": int64(3600000), "max_backoff": int64(3600000)},
	} {
		t.Run(retry, func(t *testing.T) {
			want["budget_percent"] = float64(100)
			want["budget_min"] = int64(100000)
			if want["on"] == nil {
				want["on"] = []any{"connect", "timeout", "reset"}
			}

			plugins := newCluster(t, graph.Config{}, retryManifests("", "retry: "+retry)).entities("plugins")
			if len(plugins) != 1 {
				t.Fatalf("the plugins are %v, want one", plugins)
			}
			if diff := cmp.Diff(want, plugins[0]["config"]); diff != "" {
				t.Errorf("config (-want +got):\n%s", diff)
			}
		})
	}
}

func TestRefusedRetry(t *testing.T) {
	const extension = "filters: [{type: ExtensionRef, extensionRef: {group: configuration.konghq.com, kind: KongPlugin, name: again}}]"
	for _, test := range []struct{ annotations, members, want string }{
		{"", "retry: {attempts: 101}", "retry.attempts: 101 is not between 0 and 100"},
		{"", "retry: {attempts: -1}", "retry.attempts: -1 is not"},
		{"", "retry: {codes: [500, 200]}", "retry.codes: 200 is not between 400 and 599"},
		{"", "retry: {backoff: 30m1ms}", `retry.backoff: "30m1ms" is not a duration of at most 30m0s`},
		{"", "retry: {backoff: soon}", `retry.backoff: "soon" is not`},
		{"", "retry: {}, " + extension, "retry cannot be combined with the retry plugin"},
		{"konghq.com/plugins: again", "retry: {}", "retry cannot be combined with the retry plugin"},
	} {
		t.Run(test.members, func(t *testing.T) {
			newCluster(t, graph.Config{}, retryManifests(test.annotations, test.members)).wantOneDroppedRule(test.want)
		})
	}
}
