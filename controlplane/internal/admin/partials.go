package admin

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const kindPartials = "partials"

// addPartials adds the paths of partials that other kinds do not have.
func (a *API) addPartials() {
	a.addRefined(kindPartials, "partial type")
	a.table.get("/partials/{partials}/links", partialLinks)
}

// partialLinks lists the plugins that link to a partial, with their total count.
func partialLinks(c *call) (answer, error) {
	kinds := c.api.o.Kinds
	k := kind{def: kinds.ByKind("plugins"), parent: kinds.ByKind(kindPartials), field: kindPartials}
	scope, err := k.scope(c)
	if err != nil {
		return answer{}, err
	}
	query, o := c.r.URL.Query(), catalog.ListOptions{Scope: scope}
	if o.Size, o.Offset, err = paging(query); err != nil {
		return answer{}, err
	}
	page, err := c.catalog().List(c.ctx, k.def, o)
	if err != nil {
		return answer{}, err
	}
	for i, p := range page.Entities {
		page.Entities[i] = schema.Object{"id": p["id"], "name": p["name"], "instance_name": p["instance_name"]}
	}
	body, count := pageBody(c, page, query, true), 0
	for o.Size, o.Offset = maxPageSize, ""; ; o.Offset = page.Next {
		if page, err = c.catalog().List(c.ctx, k.def, o); err != nil {
			return answer{}, err
		}
		if count += len(page.Entities); page.Next == "" {
			body["count"] = count
			return pageAnswer(body)
		}
	}
}

// addSupportedPartials tells decK where a plugin takes partials. Until the workspace has one,
// the rendered schema stays that of Kong 3.9.
func (c *call) addSupportedPartials(rendered schema.Object, plugin string) error {
	slot, ok := entity.PartialSlotOf(plugin)
	if !ok {
		return nil
	}
	page, err := c.catalog().List(c.ctx, c.api.o.Kinds.ByKind(kindPartials), catalog.ListOptions{Size: 1})
	if len(page.Entities) > 0 {
		rendered["supported_partials"] = schema.Object{slot.Type: []any{slot.Path}}
	}
	return err
}
