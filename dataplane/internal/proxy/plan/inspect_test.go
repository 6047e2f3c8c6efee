package plan_test

import (
	"fmt"
	"testing"
	"unsafe"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// sampleEntities returns entities of several kinds, with a variety of field types.
func sampleEntities() []config.Change {
	return []config.Change{
		put("services", "s", object{"name": "s", "host": "h.test", "port": 80, "protocol": "http", "tags": []string{"a", "b"}, "connect_timeout": 60000}),
		put("routes", "r", object{
			"name":    "r",
			"paths":   []string{"/"},
			"headers": object{"x-a": []string{"1", "2"}, "x-b": []string{"3"}},
			"service": ref("s"),
			"methods": nil,
		}),
		put("consumers", "c", object{"username": "c"}),
		put("plugins", "p", object{"name": "alpha", "config": object{"deep": []any{object{"x": 1}}}, "service": ref("s")}),
		put("upstreams", "u", object{"name": "u", "slots": 10}),
		put("targets", "t", object{"target": "127.0.0.1:1", "weight": 10, "upstream": ref("u")}),
	}
}

// Inspect must detect in-memory corruption of active entities, without false positives.
func TestInspectDetectsCorruption(t *testing.T) {
	r := newFixture(t)
	r.apply(true, sampleEntities()...)
	for _, c := range sampleEntities() {
		if err := r.Inspect(c.Kind, c.ID); err != nil {
			t.Errorf("%s %s: %v", c.Kind, c.ID, err)
		}
	}

	if err := r.Inspect("novelties", "n"); err != nil {
		t.Errorf("an unknown kind: %v", err)
	}
	if err := r.Inspect("routes", "r2"); err == nil {
		t.Error("what is missing is not found")
	}

	kinds := entity.NewKinds(entity.Options{})
	service := func() *entity.Service { return r.Current().ByID(entity.Services, "s").(*entity.Service) }
	route := func() *entity.Route { return r.Current().ByID(kinds.ByKind("routes"), "r").(*entity.Route) }
	plugin := func() *entity.Plugin { return r.Current().ByID(kinds.ByKind("plugins"), "p").(*entity.Plugin) }

	for _, test := range []struct {
		what, kind, id string
		flip           func()
	}{
		{"a text", "services", "s", func() { service().Host = "H" }},
		{"a byte of a text", "services", "s", func() { *unsafe.StringData(service().Host) ^= 1 }},
		{"a number", "services", "s", func() { service().ConnectTimeout++ }},
		{"an element", "services", "s", func() { service().Tags[1] = "a" }},
		{"a flag", "routes", "r", func() { route().StripPath = !route().StripPath }},
		{"a value of a map", "routes", "r", func() { route().Headers["x-b"][0] = "4" }},
		{"a key of a map", "routes", "r", func() { route().Headers["x-c"] = route().Headers["x-b"]; delete(route().Headers, "x-b") }},
		{"an empty map", "routes", "r", func() { clear(route().Headers) }},
		{"a reference", "routes", "r", func() { route().Service = &entity.Ref{ID: "S"} }},
		{"bytes", "plugins", "p", func() { plugin().Config[len(plugin().Config)-3] ^= 1 }},
	} {
		test.flip()
		if err := r.Inspect(test.kind, test.id); err == nil {
			t.Errorf("%s was changed, and is not found", test.what)
		}

		// Applying the entity again repairs it.
		for _, c := range sampleEntities() {
			if c.Kind == test.kind {
				r.apply(false, c)
			}
		}
		if err := r.Inspect(test.kind, test.id); err != nil {
			t.Errorf("%s after it was applied again: %v", test.what, err)
		}
	}
}

func BenchmarkInspect(b *testing.B) {
	r := newFixture(b)
	var changes []config.Change
	for i := range 1000 {
		changes = append(changes, put("routes", fmt.Sprint(i), object{"name": fmt.Sprint(i), "paths": []string{fmt.Sprint("/", i)}}))
	}
	if _, err := r.Apply(b.Context(), config.Update{Full: true, Changes: changes}); err != nil {
		b.Fatal(err)
	}
	for i := 0; b.Loop(); i++ {
		if err := r.Inspect("routes", changes[i%1000].ID); err != nil {
			b.Fatal(err)
		}
	}
}
