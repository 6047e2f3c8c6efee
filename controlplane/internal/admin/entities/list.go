package entities

import (
	"encoding/base64"
	"encoding/json"
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func (k resource) list(c *rest.Call) (rest.Response, error) {
	scope, err := k.parentScope(c)
	if err != nil {
		return rest.Response{}, err
	}

	query := c.Request.URL.Query()
	o, err := c.ParseList(k.def, scope, ownParameters(k.def.Kind())...)
	if err != nil {
		return rest.Response{}, err
	}
	o.JSON = !query.Has(rest.ParamExpand)
	if k.def.Kind() == rest.KindTargets && c.FromDecK() {
		o.Tags = nil // decK sends its select tags, but gets every target of a selected upstream from Kong
	}
	if k.parent != nil {
		o.Newest = k.def.Kind() == rest.KindTargets && !k.all
	}

	l := &listing{api: k.api, c: c, def: k.def, query: query, o: o}
	for _, prepare := range []func() error{l.parseExpand, l.offerTrafficOrders, l.applyFilters} {
		if err := prepare(); err != nil {
			return rest.Response{}, err
		}
	}
	if isNonUUIDOffset(o.Offset) {
		return rest.Response{}, rest.NewError(http.StatusInternalServerError, rest.MsgUnexpected)
	}

	p, err := c.Catalog().List(c.Ctx, k.def, l.o)
	if err != nil {
		return rest.Response{}, err
	}
	p.Next = l.withWindow(p.Next)

	body, err := l.body(p, k.parent == nil)
	if err != nil {
		return rest.Response{}, err
	}
	return rest.PageResponse(body)
}

// isNonUUIDOffset reports whether an offset is well formed but does not hold a UUID. Kong's database
// rejects such offsets.
func isNonUUIDOffset(offset string) bool {
	text, err := base64.RawURLEncoding.DecodeString(offset)
	if err != nil {
		return false
	}
	var parts []string
	return json.Unmarshal(text, &parts) == nil && len(parts) > 0 && !rest.IsUUID(parts[0])
}

// addTagRoutes registers the read-only /tags endpoints.
func (a *API) addTagRoutes(def *entity.Def) {
	top := "/" + def.Schema.Collection()
	readOnly := func(*rest.Call) (rest.Response, error) {
		return rest.Response{}, schema.Violate(rest.KindTags, "does not support insert/upsert/update/delete operations")
	}

	list := func(c *rest.Call) (rest.Response, error) {
		tag := ""
		if len(c.Params) > 0 {
			tag = c.Params[0]
		}

		if _, err := c.RowFilter(nil); err != nil {
			return rest.Response{}, err
		}

		query := c.Request.URL.Query()
		size, offset, err := rest.ParsePaging(query)
		if err != nil {
			return rest.Response{}, err
		}

		p, err := c.Catalog().Tagged(c.Ctx, tag, size, offset)
		if err != nil {
			return rest.Response{}, err
		}
		return rest.PageResponse(rest.PageBody(c, p, query, tag == ""))
	}

	a.router.Add(top, map[string]rest.Handler{http.MethodGet: list, http.MethodPost: readOnly})
	a.router.Add(top+itemSegment(def), map[string]rest.Handler{
		http.MethodGet: list, http.MethodPut: readOnly, http.MethodPatch: readOnly, http.MethodDelete: readOnly,
	})
}
