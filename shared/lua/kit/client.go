package kit

import (
	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/lua"
	"github.com/sluice-gateway/sluice/shared/pdk/ops"
)

// clientMethods extend operations of kong.client, so that an installed plugin gets back the very
// table that it authenticated with.
func clientMethods(operations map[string]ops.Function) map[string]method {
	authenticate := operations["client.authenticate"]
	return map[string]method{
		"get_credential": func(c call) int {
			c.op().Allow(ops.AuthenticatedPhases)
			return c.credential()
		},
		"authenticate": func(c call) int {
			authenticate(c.op())
			c.rememberCredential(c.Get(2))
			return 0
		},
	}
}

func (c call) rememberCredential(credential glua.LValue) {
	if c.s.credential = nil; c.s.installed {
		c.s.credential, _ = credential.(*glua.LTable)
		c.s.authenticated = c.s.x.Credential
	}
}

// takeConsumer authenticates whom a plugin has put into ngx.ctx, as plugins did before the PDK.
func (c call) takeConsumer() {
	credential := c.s.ctx.RawGetString("authenticated_credential")
	who, with := argOf(c.s.ctx.RawGetString("authenticated_consumer")).Table, argOf(credential).Table
	if (who != nil || with != nil) && c.s.x.Consumer == nil && c.s.x.Credential.ID == "" {
		c.op().Authenticate(who, with)
		c.rememberCredential(credential)
	}
}

func (c call) credential() int {
	if c.s.installed && c.s.credential != nil && c.s.x.Credential == c.s.authenticated {
		return lua.Return(c.LState, c.s.credential)
	}
	c.op().PushCredential()
	return 1
}

// entity pushes an entity as a table without what is not set.
func (c call) entity(e any) int { return lua.Return(c.LState, c.value(e)) }

// value converts through JSON. It drops null members, and the empty strings that stand for null
// at the top level of an entity.
func (c call) value(e any) glua.LValue {
	v, err := lua.DecodeJSON(c.LState, encodeEntity(e))
	if err != nil || v == lua.Null() {
		return glua.LNil
	}
	dropUnset(v, glua.LString(""))
	return v
}

func dropUnset(v, unset glua.LValue) {
	if t, ok := v.(*glua.LTable); ok {
		t.ForEach(func(key, member glua.LValue) {
			if dropUnset(member, nil); key.Type() == glua.LTString && (member == lua.Null() || member == unset) {
				t.RawSet(key, glua.LNil)
			}
		})
	}
}
