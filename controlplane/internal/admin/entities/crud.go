package entities

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func (k resource) insert(c *rest.Call) (rest.Response, error) {
	scope, err := k.parentScope(c)
	if err != nil {
		return rest.Response{}, err
	}
	in, err := c.DecodeBody(k.def.Schema, nil)
	if err != nil {
		return rest.Response{}, err
	}
	if err := cmp.Or(k.setParent(c, in, scope), checkShorthands(k.def, in, nil)); err != nil {
		return rest.Response{}, err
	}
	w, err := c.Catalog().Insert(c.Ctx, k.def, in)
	addWarnings(c, k.def, in, w.Entity, err)
	if err != nil {
		return rest.Response{}, err
	}
	return c.FinishWrite(w.Position, rest.EntityResponse(http.StatusCreated, w.Entity))
}

// addWarnings adds warnings about the written entity, or about the input if the write failed.
func addWarnings(c *rest.Call, def *entity.Def, sent, written schema.Object, err error) {
	if line := declarative.PasswordWarning(def, sent, written); line != "" && err == nil {
		c.Writer.Header().Add(rest.HeaderWarning, line)
	}
	if err == nil {
		declarative.Dropped(def, sent, written, func(lost schema.LostValue) { c.Warn(lost.Path + ": " + lost.Reason) })
		if sent["id"] != nil && !strings.EqualFold(schema.GetString(sent, "id"), schema.GetString(written, "id")) {
			warnThatPathWins(c, "id")
		}
	}

	for _, message := range declarative.Deprecations(def, sent, written) {
		c.WarnOfDeprecated(message)
	}

	if def.Hints == nil {
		return
	}

	if err == nil {
		sent = written
	}

	for i, line := range def.Hints(sent) {
		if i == rest.MaxWarnings {
			return
		}
		c.Writer.Header().Add(rest.HeaderWarning, rest.HeaderSafe(line))
	}
}

func (k resource) get(c *rest.Call) (rest.Response, error) {
	key, scope, err := k.keyAndScope(c)
	if err != nil {
		return rest.Response{}, err
	}
	o, err := c.Catalog().Get(c.Ctx, k.def, key, scope)
	if err != nil {
		return rest.Response{}, rest.MapNotFound(err, k.def, c.Params[len(c.Params)-1])
	}
	return rest.EntityResponse(http.StatusOK, o), nil
}

func (k resource) update(c *rest.Call) (rest.Response, error) {
	key, scope, err := k.keyAndScope(c)
	if err != nil {
		return rest.Response{}, err
	}
	// For nested paths, and for certificates addressed by SNI, a 404 takes precedence over errors in
	// the body.
	byName := k.def.Kind() == rest.KindCertificates && key.ID == ""
	mustExist := k.parent != nil || byName
	var stored schema.Object
	if mustExist || k.def.Schema.SubschemaKey != "" {
		stored, err = c.Catalog().Get(c.Ctx, k.def, key, scope)
		if err != nil && (mustExist || !rest.IsNotFound(err)) {
			return rest.Response{}, rest.MapNotFound(err, k.def, c.Params[len(c.Params)-1])
		}
	}
	return updateEntity(c, k.def, key, scope, stored)
}

func updateEntity(c *rest.Call, def *entity.Def, key catalog.Key, scope catalog.Scope, stored schema.Object) (rest.Response, error) {
	in, err := c.DecodeBody(def.Schema, stored)
	if err != nil {
		return rest.Response{}, err
	}
	if err := checkShorthands(def, in, stored); err != nil {
		return rest.Response{}, err
	}
	if def.Kind() == rest.KindCertificates {
		wrapSingleSNI(in)
	}
	if key.Precondition, err = c.Precondition(); err != nil {
		return rest.Response{}, err
	}
	w, err := c.Catalog().Update(c.Ctx, def, key, scope, in)
	addWarnings(c, def, in, w.Entity, err)
	if err != nil {
		return rest.Response{}, err
	}
	return c.FinishWrite(w.Position, rest.EntityResponse(http.StatusOK, w.Entity))
}

func (k resource) upsert(c *rest.Call) (rest.Response, error) {
	if k.def.Kind() == rest.KindTargets {
		return k.update(c) // in Kong, PUT never creates a target and updates like PATCH
	}
	key, scope, err := k.keyAndScope(c)
	if err != nil {
		return rest.Response{}, err
	}
	return replaceEntity(c, k, key, scope)
}

func replaceEntity(c *rest.Call, k resource, key catalog.Key, scope catalog.Scope) (rest.Response, error) {
	in, err := c.DecodeBody(k.def.Schema, nil)
	if err != nil {
		return rest.Response{}, err
	}

	if err := cmp.Or(k.setParent(c, in, scope), checkKey(k.def, in, key), checkShorthands(k.def, in, nil)); err != nil {
		return rest.Response{}, err
	}
	if k.def.Kind() == rest.KindCertificates {
		completeSNIs(in, key.Value)
	}

	if key.Precondition, err = c.Precondition(); err != nil {
		return rest.Response{}, err
	}

	w, err := c.Catalog().Upsert(c.Ctx, k.def, c.GuardCreate(key), scope, in)
	addWarnings(c, k.def, in, w.Entity, err)
	if err != nil {
		return rest.Response{}, err
	}
	return c.FinishWrite(w.Position, rest.EntityResponse(http.StatusOK, w.Entity))
}

// completeSNIs prepares the SNIs of a certificate for PUT: the given list replaces the stored one, and
// includes the name from the path.
func completeSNIs(in schema.Object, name string) {
	wrapSingleSNI(in)
	switch names := in["snis"].(type) {
	case nil:
		in["snis"] = []any{}
	case []any:
		if name != "" && !slices.Contains(names, any(name)) {
			in["snis"] = append(slices.Clone(names), name)
		}
	}
}

// wrapSingleSNI converts a single name to a list, as Kong does when a certificate is updated.
func wrapSingleSNI(in schema.Object) {
	if name, ok := in["snis"].(string); ok {
		in["snis"] = []any{name}
	}
}

func (k resource) remove(c *rest.Call) (rest.Response, error) {
	key, scope, err := k.keyAndScope(c)
	if err != nil {
		return rest.Response{}, err
	}
	if k.def.Kind() == rest.KindCertificates && key.ID == "" {
		if _, err := c.FindEntity(k.def, key.Value); err != nil {
			return rest.Response{}, err
		}
	}
	if key.Precondition, err = c.Precondition(); err != nil {
		return rest.Response{}, err
	}
	w, err := c.Catalog().Delete(c.Ctx, k.def, key, scope)
	if err := reportDeletion(c, k.def, scope, w, err); err != nil {
		return rest.Response{}, err
	}
	return c.FinishWrite(w.Position, rest.Response{Status: http.StatusNoContent})
}
