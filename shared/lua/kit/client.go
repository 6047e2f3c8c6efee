package kit

import (
	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/lua"
	"github.com/sluice-gateway/sluice/shared/pdk/ops"
)

// clientMethods overrides kong.client.authenticate and get_credential, so that get_credential returns
// the same Lua table that an installed plugin passed to authenticate.
func clientMethods(operations map[string]ops.Function) map[string]method {
	authenticate := operations["client.authenticate"]
	return map[string]method{
		"get_credential": func(c call) int {
			c.operationCall().Allow(ops.AuthenticatedPhases)
			return c.pushCredential()
		},
		"authenticate": func(c call) int {
			authenticate(c.operationCall())
			c.rememberConsumer(c.Get(1))
			c.rememberCredential(c.Get(2))
			return 0
		},
	}
}

func (c call) rememberConsumer(consumer glua.LValue) {
	if c.s.consumer = nil; c.s.installed {
		c.s.consumer, _ = consumer.(*glua.LTable)
		c.s.consumerEntity = c.s.x.Consumer
		c.hold("consumer", consumer)
	}
}

func (c call) rememberCredential(credential glua.LValue) {
	if c.s.credential = nil; c.s.installed {
		c.s.credential, _ = credential.(*glua.LTable)
		c.s.authenticated = c.s.x.Credential
		c.hold("credential", credential)
	}
}

// authenticateFromCtx authenticates the consumer and credential that a plugin stored in ngx.ctx, as
// plugins did before Kong had a PDK.
func (c call) authenticateFromCtx() {
	credential := c.s.ctx.RawGetString("authenticated_credential")
	consumerTable, credentialTable := argOf(c.s.ctx.RawGetString("authenticated_consumer")).Table, argOf(credential).Table
	if (consumerTable != nil || credentialTable != nil) && c.s.x.Consumer == nil && c.s.x.Credential.ID == "" {
		c.operationCall().Authenticate(consumerTable, credentialTable)
		c.rememberConsumer(c.s.ctx.RawGetString("authenticated_consumer"))
		c.rememberCredential(credential)
	}
}

func (c call) pushCredential() int {
	if c.s.installed && c.s.credential != nil && c.s.x.Credential == c.s.authenticated {
		return lua.Return(c.LState, c.s.credential)
	}
	c.operationCall().PushCredential()
	return 1
}

// pushEntity pushes an entity as a table, omitting unset fields. Installed plugins get the same table
// for a route or service while it is unchanged, and the table of a consumer that they authenticated.
func (c call) pushEntity(e any) int {
	if c.s.installed {
		switch e := e.(type) {
		case *entity.Route:
			return lua.Return(c.LState, c.entityTable(entityKey{"routes", e.ID}, e))
		case *entity.Service:
			return lua.Return(c.LState, c.entityTable(entityKey{"services", e.ID}, e))
		case *entity.Consumer:
			if c.s.consumer != nil && c.s.consumerEntity == e {
				return lua.Return(c.LState, c.s.consumer)
			}
		}
	}
	return lua.Return(c.LState, c.entityValue(e))
}

// entityValue converts e to a Lua value through JSON. It drops null members. It also drops empty
// strings at the top level, because entity structs use "" for null.
func (c call) entityValue(e any) glua.LValue {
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
