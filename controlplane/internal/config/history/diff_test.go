package history

import (
	"fmt"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestSecretIsNotUsedAsName(t *testing.T) {
	kinds := entity.NewKinds(entity.Options{Extra: []*entity.Def{{Schema: &schema.Schema{
		Name: "badges", PrimaryKey: []string{"id"},
		Fields: []schema.Field{
			schema.ID(),
			{Name: "username", Type: schema.String, Encrypted: true},
			{Name: "group", Type: schema.String, Visibility: schema.Public},
		},
	}}}})
	h := &History{o: Options{Kinds: kinds, Mask: func(kind string, o schema.Object) (schema.Object, []string) { return audit.Mask(kinds, kind, o) }}}
	if got := h.diffEntity("badges", "1", nil, []byte(`{"username":"hidden","group":"staff"}`)).Name; got != "staff" {
		t.Errorf("got name %q, want staff", got)
	}
}

func TestRemask(t *testing.T) {
	kinds := entity.NewKinds(entity.Options{})
	h := &History{o: Options{Mask: func(kind string, o schema.Object) (schema.Object, []string) { return audit.Mask(kinds, kind, o) }}}
	const format = `[{"fields":[{"after":[{"name":"X-K","value":%q}],"before":null,"field":"filters.request_headers.set","secret":%t},` +
		`{"after":["/b"],"before":["/a"],"field":"paths","secret":false}],"kind":"routes","name":"r"}]`
	want := fmt.Sprintf(format, audit.Masked, true)
	for _, stored := range []string{fmt.Sprintf(format, "hidden", false), want} {
		got, err := h.Remask([]byte(stored))
		if string(got) != want {
			t.Errorf("got %s and %v, want %s", got, err, want)
		}
	}
}

func TestDiffOmitsHiddenFields(t *testing.T) {
	kinds := entity.NewKinds(entity.Options{Extra: []*entity.Def{{Schema: &schema.Schema{
		Name: "badges", PrimaryKey: []string{"id"},
		Fields: []schema.Field{schema.ID(), {Name: "index", Type: schema.String, Hidden: true}, {Name: "group", Type: schema.String}},
	}}}})
	h := &History{o: Options{Kinds: kinds, Mask: func(_ string, o schema.Object) (schema.Object, []string) { return o, nil }}}
	if got := h.diffEntity("badges", "1", nil, []byte(`{"index":"a","group":"b"}`)).Fields; len(got) != 1 || got[0].Path != "group" {
		t.Errorf("got %v, want only group", got)
	}
}
