package catalog_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func limiterWithPartial(name string) schema.Object {
	return schema.Object{
		"name": "rate-limiting", "instance_name": "limiter",
		"partials": []any{schema.Object{"name": name}}, "config": schema.Object{"minute": 1, "policy": "redis"},
	}
}

func TestPluginsFollowTheirPartialUnlessThatBreaksThem(t *testing.T) {
	w := newFixture(t)
	partial := func(host any) schema.Object {
		return schema.Object{"name": "shared", "type": "redis-ce", "config": schema.Object{"host": host}}
	}
	declare := func(merge bool, entities map[string][]schema.Object) error {
		_, err := w.Declare(t.Context(), bulk.Declaration{Workspace: "default", Entities: bulk.Objects(entities), Merge: merge})
		return err
	}
	both := func(host any) map[string][]schema.Object {
		return map[string][]schema.Object{"partials": {partial(host)}, "plugins": {limiterWithPartial("shared")}}
	}

	w.insert("partials", partial("first"))
	if err := declare(true, map[string][]schema.Object{"plugins": {limiterWithPartial("shared")}}); err != nil {
		t.Fatal(err)
	}

	for way, setHost := range map[string]func(host any) error{
		"update": func(host any) error {
			_, err := w.Update(t.Context(), w.def("partials"), catalog.Key{Value: "shared"}, catalog.Scope{}, partial(host))
			return err
		},
		"merge":      func(host any) error { return declare(true, map[string][]schema.Object{"partials": {partial(host)}}) },
		"merge-both": func(host any) error { return declare(true, both(host)) },
		"replace":    func(host any) error { return declare(false, both(host)) },
	} {
		if err := setHost(way); err != nil {
			t.Errorf("%s: got %v, want success", way, err)
		}
		if err := setHost(nil); !errors.As(err, new(*schema.Violation)) {
			t.Errorf("%s without the host that the plugin needs: got %v, want a violation", way, err)
		}
		plugin, err := w.Find(t.Context(), w.def("plugins"), "instance_name", "limiter")
		if got := schema.Get(plugin, "config.redis.host"); got != way {
			t.Errorf("the plugin has the host %v, %v, want %s", got, err, way)
		}
	}

	err := declare(false, map[string][]schema.Object{"partials": {partial("last")}})
	if got := w.count("plugins"); err != nil || got != 0 {
		t.Errorf("got %d plugins, %v after a document without any, want 0", got, err)
	}
}

func TestLinkStaysWithinItsWorkspace(t *testing.T) {
	w := newFixture(t)
	other := w.workspace("other")
	other.insert("partials", schema.Object{"name": "shared", "type": "redis-ce", "config": schema.Object{"host": "h"}})
	other.insert("plugins", limiterWithPartial("shared"))
	if _, err := w.Insert(t.Context(), w.def("plugins"), limiterWithPartial("shared")); !errors.As(err, new(*schema.Violation)) {
		t.Errorf("got %v, want a violation", err)
	}
}

func TestMergeRotatesTheKeysOfAllPartialsInAllPlugins(t *testing.T) {
	models := func(key string) string {
		fields := `"type": "model", "config": {"route_type": "llm/v1/chat", "model": {"provider": "openai", "name": "m"},
			"auth": {"header_name": "Authorization", "header_value": "` + key + `"}}`
		return `"partials": [{"name": "a", ` + fields + `}, {"name": "b", ` + fields + `}]`
	}
	w := newFixture(t)
	// The long prompt is validated outside the transaction.
	w.load(`{` + models("old-key") + `, "plugins": [
		{"name": "ai-proxy-advanced", "partials": [{"name": "a"}, {"name": "b"}]},
		{"name": "ai-request-transformer", "partials": [{"name": "a"}], "config": {"prompt": "p"}},
		{"name": "ai-response-transformer", "partials": [{"name": "b"}], "config": {"prompt": "` + strings.Repeat("p", 70_000) + `"}}]}`)
	d := w.document(`{` + models("new-key") + `}`)
	d.Merge = true
	got, err := w.Declare(t.Context(), d)
	if want := (bulk.Tally{Updated: 5}); err != nil || got.Tally != want {
		t.Errorf("Declare = %+v, %v, want %+v", got.Tally, err, want)
	}
}
