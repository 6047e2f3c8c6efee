package catalog_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// decodeJSONPage returns the entities of Page.JSON, as Page.Ends divides them.
func decodeJSONPage(t *testing.T, page catalog.Page) (entities []schema.Object) {
	t.Helper()
	start := 0
	for _, end := range page.Ends {
		text := page.JSON[start:end.At]
		e, err := schema.DecodeObject(text)
		if err != nil || e["id"] != end.ID {
			t.Fatalf("got %s (%v), want the entity %s", text, err, end.ID)
		}
		entities = append(entities, e)
		start = end.At + len(",")
	}
	return entities
}

func TestJSONListObeysWorkspaceAndFilters(t *testing.T) {
	w, other := newListFixture(t)
	for _, c := range []struct {
		workspace *fixture
		options   catalog.ListOptions
		want      string
	}{
		{w, catalog.ListOptions{}, "cart Blog shop Docs api"},
		{w, catalog.ListOptions{Scope: catalog.Scope{Field: "service", ParentID: numberedID(100)}}, "cart shop Docs"},
		{w, catalog.ListOptions{Scope: catalog.Scope{Field: "service", ParentID: numberedID(100)}, Tags: []string{"y"}}, "Docs"},
		{w, catalog.ListOptions{Tags: []string{"x", "y"}}, "Blog api"},
		{w, catalog.ListOptions{Tags: []string{"x", "y"}, AnyTag: true}, "cart Blog Docs api"},
		{w, catalog.ListOptions{NameContains: "O"}, "Blog shop Docs"},
		{w, catalog.ListOptions{Equal: schema.Object{"name": "api"}}, "api"},
		{other, catalog.ListOptions{}, "other-shop"},
		{other, catalog.ListOptions{Scope: catalog.Scope{Field: "service", ParentID: numberedID(100)}}, ""},
	} {
		c.options.JSON = true
		for _, size := range []int{1, 2, 5} {
			c.options.Size = size
			if got := c.workspace.listedValues("routes", "name", c.options); got != c.want {
				t.Errorf("List(%+v) = %q, want %q", c.options, got, c.want)
			}
		}
	}
}
