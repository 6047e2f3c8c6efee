package catalog_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestStreamedKindsFollowTheirParentsAndOmitPrivateOnes(t *testing.T) {
	define := func(name string, fields ...schema.Field) *entity.Def {
		return &entity.Def{Schema: &schema.Schema{Name: name, PrimaryKey: []string{"id"}, Fields: append(fields, schema.ID())}}
	}
	children := define("x_children", schema.ForeignTo("x_parents", "cascade").Named("parent"))
	hidden := define("x_hidden")
	hidden.Hidden = true
	unexported := define("x_unexported")
	unexported.Schema.NotExported = true
	w := newFixture(t)
	w.kinds = entity.NewKinds(entity.Options{Extra: []*entity.Def{children, define("x_parents"), hidden, unexported}})
	w.reopen(catalog.Options{})
	got := slices.DeleteFunc(w.StreamedKinds(), func(kind string) bool { return !strings.HasPrefix(kind, "x_") })
	if want := []string{"x_parents", "x_children"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
