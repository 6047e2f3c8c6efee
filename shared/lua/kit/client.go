package kit

import (
	"cmp"
	"encoding/pem"
	"os"
	"runtime"
	"strings"

	"github.com/google/uuid"
	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/lua"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

func clientMethods() map[string]method {
	return map[string]method{
		"get_ip":             func(c call) int { return c.give(c.s.x.Request.Peer.Addr().Unmap().String()) },
		"get_forwarded_ip":   func(c call) int { return c.give(c.s.x.Request.Client.Addr().Unmap().String()) },
		"get_port":           func(c call) int { return c.giveNumber(float64(c.s.x.Request.Peer.Port())) },
		"get_forwarded_port": func(c call) int { return c.giveNumber(float64(c.s.x.Request.Client.Port())) },
		"get_credential": func(c call) int {
			c.allow(afterAuth)
			return c.credential()
		},
		"get_consumer": func(c call) int {
			c.allow(afterAuth)
			if c.s.x.Consumer == nil {
				return c.giveNil()
			}
			return c.entity(c.s.x.Consumer)
		},
		"load_consumer": func(c call) int {
			c.allow(afterAuth)
			id := c.str(1, "consumer_id")
			byName := c.ToBool(2)
			if _, err := uuid.Parse(id); err != nil && !byName {
				c.errorf("cannot load a consumer with an id that is not a uuid")
			}
			found := c.findConsumer("id", id)
			if found == nil && byName {
				found = c.findConsumer("username", id)
			}
			if found == nil {
				return c.giveNil()
			}
			return c.entity(found)
		},
		"authenticate": func(c call) int {
			c.allow(Access)
			who, credential := c.optional(1, "consumer"), c.optional(2, "credential")
			if who == nil && credential == nil {
				c.errorf("either credential or consumer must be provided")
			}
			c.authenticate(who, credential)
			return 0
		},
		"get_protocol": func(c call) int {
			c.allow(afterAuth)
			q, r := &c.s.x.Request, c.s.x.Route
			switch {
			case r != nil && len(r.Protocols) == 1:
				return c.give(r.Protocols[0])
			case c.ToBool(1) && q.Trusted && q.ForwardedProto == "https":
				return c.give("https")
			}
			return c.give(q.Scheme)
		},
	}
}

func (c call) authenticate(who, credential *glua.LTable) {
	var consumer *entity.Consumer
	if who != nil {
		if consumer = c.findConsumer("id", field(who, "id")); consumer == nil { // one that only the function knows
			consumer = &entity.Consumer{ID: field(who, "id"), Username: field(who, "username"), CustomID: field(who, "custom_id")}
			consumer.ID = cmp.Or(consumer.ID, consumer.Username, consumer.CustomID) // by which plugins tell users apart
		}
	}
	cr := pdk.Credential{ID: field(credential, "id"), Key: field(credential, "key")}
	if consumer != nil && consumer.ID != "" {
		cr.ConsumerID = consumer.ID
	} else {
		cr.ConsumerID = field(credential, "consumer_id")
	}
	c.s.x.Authenticate(consumer, cr)
	if c.s.credential = nil; c.s.installed {
		c.s.credential, c.s.authenticated = credential, cr
	}
}

// takeConsumer authenticates whom a plugin has put into ngx.ctx, as plugins did before the PDK.
func (c call) takeConsumer() {
	who, _ := c.s.ctx.RawGetString("authenticated_consumer").(*glua.LTable)
	credential, _ := c.s.ctx.RawGetString("authenticated_credential").(*glua.LTable)
	if (who != nil || credential != nil) && c.s.x.Consumer == nil && c.s.x.Credential.ID == "" {
		c.authenticate(who, credential)
	}
}

func tlsMethods() map[string]method {
	return map[string]method{
		"get_full_client_certificate_chain": func(c call) int {
			chain := c.s.x.Request.ClientChain
			if len(chain) == 0 {
				return c.giveNil()
			}
			var b []byte
			for _, certificate := range chain {
				b = append(b, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})...)
			}
			return c.give(string(b))
		},
		"disable_session_reuse": func(c call) int { return c.giveBool(true) },
	}
}

func (c call) optional(n int, what string) *glua.LTable {
	switch v := c.Get(n).(type) {
	case *glua.LTable:
		return v
	case *glua.LNilType:
		return nil
	}
	c.errorf("%s must be a table or nil", what)
	return nil
}

func field(t *glua.LTable, name string) string {
	if t == nil {
		return ""
	}
	return glua.LVAsString(t.RawGetString(name))
}

// credential pushes the credential as its plugin knows it, with consumer_id.
func (c call) credential() int {
	cr := &c.s.x.Credential
	if c.s.installed && c.s.credential != nil && *cr == c.s.authenticated {
		return lua.Return(c.LState, c.s.credential)
	}
	if *cr == (pdk.Credential{}) {
		return c.giveNil()
	}
	if cr.Entity != nil {
		n := c.entity(cr.Entity)
		if t, ok := c.Get(-1).(*glua.LTable); ok {
			t.RawSetString("consumer_id", glua.LString(cr.ConsumerID))
		}
		return n
	}
	t := c.CreateTable(0, 3)
	for name, value := range map[string]string{"id": cr.ID, "consumer_id": cr.ConsumerID, "key": cr.Key} {
		if value != "" {
			t.RawSetString(name, glua.LString(strings.Clone(value)))
		}
	}
	c.Push(t)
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

func routerMethods() map[string]method {
	return map[string]method{
		"get_route": func(c call) int {
			if c.s.x.Route == nil {
				return c.giveNil()
			}
			return c.entity(c.s.x.Route)
		},
		"get_service": func(c call) int {
			if c.s.x.Service == nil {
				return c.giveNil()
			}
			return c.entity(c.s.x.Service)
		},
	}
}

func nodeMethods() map[string]method {
	return map[string]method{
		"get_id":       func(c call) int { return c.give(c.k.o.NodeID) },
		"get_hostname": func(c call) int { return c.give(c.k.hostname) },
		"get_memory_stats": func(c call) int {
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			t, vms := c.CreateTable(0, 2), c.CreateTable(1, 0)
			vm := c.CreateTable(0, 2)
			vm.RawSetString("http_allocated_gc", glua.LNumber(stats.HeapAlloc))
			vm.RawSetString("pid", glua.LNumber(os.Getpid()))
			vms.RawSetInt(1, vm)
			t.RawSetString("workers_lua_vms", vms)
			// There are no dictionaries: the one heap stands for those that callers look for.
			dictionaries := c.CreateTable(0, 2)
			for _, name := range []string{"kong", "kong_db_cache"} {
				d := c.CreateTable(0, 2)
				d.RawSetString("allocated_slabs", glua.LNumber(stats.HeapInuse))
				d.RawSetString("capacity", glua.LNumber(stats.HeapSys))
				dictionaries.RawSetString(name, d)
			}
			t.RawSetString("lua_shared_dicts", dictionaries)
			c.Push(t)
			return 1
		},
	}
}

func clusterMethods() map[string]method {
	return map[string]method{"get_id": func(c call) int {
		if c.k.o.ClusterID == nil {
			return c.give(c.k.o.NodeID)
		}
		return c.give(c.k.o.ClusterID())
	}}
}

func nginxMethods() map[string]method {
	return map[string]method{"get_subsystem": func(c call) int {
		if c.s.x.Request.IsStream() {
			return c.give("stream")
		}
		return c.give("http")
	}}
}

func pluginMethods() map[string]method {
	return map[string]method{"get_id": func(c call) int { return c.give(c.s.plugin.ID) }}
}
