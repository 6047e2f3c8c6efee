package kit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	"uuid"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// writeTimeout bounds the wait for the control plane in a write of kong.db.
const writeTimeout = 5 * time.Second

// daoWrite changes an entity through the control plane, which accepts only the kinds in the plugin's
// daos.lua. Its arguments are a kind, an ID (nil to insert) and the fields (nil to delete). It pushes the
// fields with the ID and other generated values, or nil and a message.
func daoWrite(c call) int {
	def := c.entityDef()
	stored, _ := c.k.handlers.controls.Load(c.s.plugin.Plugin)
	control, ok := stored.(pdk.Control)
	if !ok || !c.s.installed {
		return c.fail(fmt.Sprintf("cannot change '%s' entities: only a configured plugin that defines them can; use the Admin API", def.Kind()))
	}

	write, fields, err := c.entityWrite(def)
	if err == nil {
		r := lua.RunOf(c.LState)
		r.Work(c.LState, 1000)
		r.Block(func() {
			ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
			defer cancel()
			err = control.Write(ctx, write)
		})
	}

	if err != nil {
		return c.fail(err.Error())
	}
	return lua.Return(c.LState, c.entityValue(fields))
}

func (c call) entityWrite(def *entity.Def) (w pdk.EntityWrite, fields schema.Object, err error) {
	w = pdk.EntityWrite{Op: pdk.WriteDelete, Kind: def.Kind(), ID: c.ToString(2)}
	if c.Get(3) == glua.LNil {
		return w, schema.Object{}, nil
	}

	if w.Body, err = lua.EncodeJSON(c.LState, c.CheckTable(3)); err == nil {
		fields, err = schema.DecodeObject(w.Body)
	}
	if err != nil {
		return w, nil, err
	}

	for _, f := range def.Schema.Fields {
		if reference, ok := fields[f.Name].(schema.Object); ok && f.Type == schema.Foreign {
			fields[f.Name] = schema.Object{"id": reference["id"]} // plugins pass the whole entity
		}
	}

	w.Op = pdk.WriteUpdate
	if w.ID == "" {
		isReference := func(f schema.Field) bool { return f.Type == schema.Foreign && fields[f.Name] != nil }
		if def.Schema.Workspaceable && c.s.x.Workspace != "" && !slices.ContainsFunc(def.Schema.Fields, isReference) {
			return w, nil, errors.New("outside the default workspace, a new entity must refer to another entity")
		}
		generateValues(def.Schema, fields)
		w.Op = pdk.WriteInsert
		w.ID = schema.GetString(fields, "id")
	}

	fields["id"] = w.ID
	w.Body, err = schema.EncodeJSON(fields)
	return w, fields, err
}

// generateValues fills in IDs and random strings, which the plugin needs even if the node has not
// applied the write when it returns.
func generateValues(s *schema.Schema, fields schema.Object) {
	for _, f := range s.Fields {
		switch _, given := fields[f.Name]; {
		case given:
		case f.UUID && (f.Auto || f.Name == "id"):
			fields[f.Name] = uuid.New().String()
		case f.Auto && f.Type == schema.String:
			fields[f.Name] = schema.RandomString()
		}
	}
}
