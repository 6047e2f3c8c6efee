package entities

import (
	"net/http"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// reference serves the entity that a foreign field refers to, as in /routes/{routes}/service.
type reference struct {
	def    *entity.Def
	field  string
	target *entity.Def
}

func (v reference) methods() map[string]rest.Handler {
	return map[string]rest.Handler{http.MethodGet: v.get, http.MethodPatch: v.update, http.MethodPut: v.upsert, http.MethodDelete: v.remove}
}

// key returns the key of the referenced entity.
func (v reference) key(c *rest.Call) (catalog.Key, error) {
	o, err := c.FindEntity(v.def, c.Params[0])
	if err != nil {
		return catalog.Key{}, err
	}
	id := refID(o, v.field)
	if id == "" {
		return catalog.Key{}, rest.ErrNotFound
	}
	return catalog.Key{ID: id}, nil
}

func (v reference) get(c *rest.Call) (rest.Response, error) {
	key, err := v.key(c)
	if err != nil {
		return rest.Response{}, err
	}
	o, err := c.FindEntity(v.target, key.ID)
	if err != nil {
		return rest.Response{}, err
	}
	return rest.EntityResponse(http.StatusOK, o), nil
}

func (v reference) update(c *rest.Call) (rest.Response, error) {
	key, err := v.key(c)
	if err != nil {
		return rest.Response{}, err
	}
	stored, err := c.FindEntity(v.target, key.ID)
	if err != nil {
		return rest.Response{}, err
	}
	return updateEntity(c, v.target, key, catalog.Scope{}, stored)
}

// upsert replaces the referenced entity. If the field is null, it creates an entity and sets the field
// to it.
func (v reference) upsert(c *rest.Call) (rest.Response, error) {
	item, err := c.FindEntity(v.def, c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}
	if id := refID(item, v.field); id != "" {
		return replaceEntity(c, resource{def: v.target}, catalog.Key{ID: id}, catalog.Scope{})
	}

	created := catalog.Key{ID: uuid.New().String()}
	last := c.Wait
	c.Wait = nil // wait only for the second write
	out, err := replaceEntity(c, resource{def: v.target}, created, catalog.Scope{})
	c.Wait = last
	if err != nil {
		return rest.Response{}, err
	}

	id, _ := item["id"].(string)
	entity, _ := out.Body.(schema.Object)

	w, err := c.Catalog().Update(c.Ctx, v.def, catalog.Key{ID: id}, catalog.Scope{}, schema.Object{v.field: schema.Object{"id": created.ID}})
	if err != nil {
		return rest.Response{}, err
	}
	return c.FinishWrite(w.Position, rest.EntityResponse(out.Status, entity))
}

// remove always returns 405, because deleting the referenced entity would be surprising.
func (v reference) remove(c *rest.Call) (rest.Response, error) {
	if _, err := v.key(c); err != nil {
		return rest.Response{}, err
	}
	m := rest.MessageResponse(http.StatusMethodNotAllowed, rest.MsgMethodNotAllowed)
	m.Header = [][2]string{{"Allow", "GET, HEAD, OPTIONS, PATCH, PUT"}}
	return m, nil
}

// refID returns the id in a foreign field, or "" if the field is null.
func refID(o schema.Object, field string) string {
	ref, _ := o[field].(schema.Object)
	id, _ := ref["id"].(string)
	return id
}
