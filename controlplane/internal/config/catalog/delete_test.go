package catalog_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// newTeamsFixture has a custom kind whose entities refer to each other. The teams "a" and "b" are each other's
// parent, "child" belongs to "b", and "root" is its own parent.
func newTeamsFixture(t *testing.T, onDelete string) *fixture {
	t.Helper()
	teams := &entity.Def{Schema: &schema.Schema{
		Name: "teams", PrimaryKey: []string{"id"}, EndpointKey: "name",
		Fields: []schema.Field{
			schema.ID(),
			schema.Tags(),
			{Name: "name", Type: schema.String, Unique: true},
			schema.ForeignTo("teams", onDelete).Named("parent"),
		},
	}}
	w := newFixture(t)
	w.kinds = entity.NewKinds(entity.Options{Extra: []*entity.Def{teams}})
	w.reopen(catalog.Options{})
	w.load(`{"teams": [
		{"name": "a", "parent": {"name": "b"}, "tags": ["a"]},
		{"name": "b", "parent": {"name": "a"}},
		{"name": "child", "parent": {"name": "b"}},
		{"name": "root", "parent": {"name": "root"}}]}`)
	return w
}

func TestDeleteObeysOnDeleteInACycle(t *testing.T) {
	for _, c := range []struct {
		onDelete, team string
		refused        bool
		want           string
	}{
		{"cascade", "a", false, "root"},
		{"cascade", "root", false, "a b child"},
		{"null", "b", false, "a child root"},
		{"null", "root", false, "a b child"},
		{"restrict", "a", true, "a b child root"},
	} {
		w := newTeamsFixture(t, c.onDelete)
		deleted, err := w.Delete(t.Context(), w.def("teams"), catalog.Key{Value: c.team}, catalog.Scope{})
		got := strings.Join(w.names("teams", catalog.ListOptions{}), " ")
		if got != c.want || (err != nil) != c.refused {
			t.Errorf("%s, delete %s: got %q, %v, want %q and refused %t", c.onDelete, c.team, got, err, c.want, c.refused)
		}
		children := catalog.Scope{Field: "parent", ParentID: schema.GetString(deleted.Before, "id")}
		if orphans := w.names("teams", catalog.ListOptions{Scope: children}); !c.refused && len(orphans) > 0 {
			t.Errorf("%s, delete %s: got references from %v, want none", c.onDelete, c.team, orphans)
		}
	}
}

func TestFailedPreconditionStopsADelete(t *testing.T) {
	w := newFixture(t)
	w.insert("consumers", schema.Object{"username": "ann"})
	errChanged := errors.New("changed")
	for _, name := range []string{"ann", "missing"} {
		key := catalog.Key{Value: name, Precondition: func(schema.Object) error { return errChanged }}
		if _, err := w.Delete(t.Context(), w.def("consumers"), key, catalog.Scope{}); !errors.Is(err, errChanged) {
			t.Errorf("Delete(%s) = %v, want %v", name, err, errChanged)
		}
	}
	if got := w.count("consumers"); got != 1 {
		t.Errorf("got %d consumers, want 1", got)
	}
}
