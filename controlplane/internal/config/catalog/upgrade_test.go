package catalog_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestUpgradeDoesNotUndoConcurrentWrites(t *testing.T) {
	w := newFixture(t)
	def := &entity.Def{Schema: &schema.Schema{
		Name: "secrets", PrimaryKey: []string{"id"}, EndpointKey: "value",
		Fields:   []schema.Field{schema.ID(), {Name: "value", Type: schema.String, Unique: true}},
		Outdated: func(o schema.Object) bool { return strings.HasPrefix(schema.GetString(o, "value"), "weak") },
	}}

	def.Schema.Upgrade = func(o schema.Object) schema.Object {
		key := catalog.Key{Value: schema.GetString(o, "value")}
		var err error
		switch key.Value {
		case "weak-deleted":
			_, err = w.Delete(t.Context(), def, key, catalog.Scope{})
		case "weak-rotated":
			_, err = w.Update(t.Context(), def, key, catalog.Scope{}, schema.Object{"value": "rotated"})
		}
		if err != nil {
			t.Error(err)
		}
		return schema.Object{"id": o["id"], "value": strings.Replace(key.Value, "weak", "strong", 1)}
	}

	w.kinds = entity.NewKinds(entity.Options{Extra: []*entity.Def{def}})
	w.reopen(catalog.Options{})
	w.load(`{"secrets": [{"value": "weak"}, {"value": "weak-deleted"}, {"value": "weak-rotated"}]}`)

	if _, err := w.Upgrade(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := w.names("secrets", catalog.ListOptions{})
	if want := []string{"rotated", "strong"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
