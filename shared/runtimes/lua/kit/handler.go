package kit

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/ops"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Handler runs the handler.lua of an installed or uploaded plugin with one config. It is safe for concurrent use.
type Handler struct {
	kit    *kit
	scope  *ops.Scope
	config []byte
	// schema may be nil.
	schema *schema.Schema
	// module returns the table of handler.lua on a VM.
	module func(l *glua.LState) glua.LValue
	// sequence numbers the handlers of a node. It is conf.__seq__.
	sequence int
	// bindings are indexed by the ID of the VM.
	bindings []atomic.Pointer[binding]
	// removed is set once the config is no longer in use by new requests.
	removed atomic.Bool
}

// binding holds a plugin's handler module and config table on one VM. All requests get the same config
// table, because plugins use it as a table key and cache values in it.
type binding struct {
	vm     *lua.VM
	module glua.LValue
	config *glua.LTable
}

// NewHandler returns the handler for one config of an installed plugin. The config is a JSON object.
func NewHandler(env pdk.Env, plugin string, config []byte) *Handler {
	h := newHandler(env, plugin, config, func(l *glua.LState) glua.LValue { return lua.Require(l, PluginModule(plugin, "handler")) })
	if lookup := h.kit.o.Schema; lookup != nil {
		h.schema, _ = lookup(plugin)
	}
	h.kit.handlers.controls.Store(plugin, env.Control())
	h.untilRemoved(env, func() {})
	return h
}

func newHandler(env pdk.Env, plugin string, config []byte, module func(l *glua.LState) glua.LValue) *Handler {
	return &Handler{
		kit:      kitOf(PoolOf(env)),
		scope:    ops.ScopeOf(env, plugin),
		config:   config,
		module:   module,
		bindings: make([]atomic.Pointer[binding], PoolOf(env).Size()),
	}
}

// untilRemoved lists the handler as long as its config exists, and then calls release.
func (h *Handler) untilRemoved(env pdk.Env, release func()) {
	h.kit.handlers.add(h)
	env.Go(func(ctx context.Context) {
		<-ctx.Done()
		h.kit.handlers.remove(h)
		h.forgetConfigs()
		release()
	})
}

// forgetConfigs lets the VMs collect the config tables, and so the entries of weak tables that they key.
func (h *Handler) forgetConfigs() {
	h.removed.Store(true)
	for i := range h.bindings {
		if b := h.bindings[i].Load(); b != nil {
			b.vm.Lock()
			b.vm.Forget(b.config)
			b.vm.Unlock()
		}
	}
}

func (h *Handler) existingBinding(m *lua.VM) *binding {
	if b := h.bindings[m.ID].Load(); b != nil && b.vm == m {
		return b
	}
	return nil
}

func (h *Handler) bindToVM(l *glua.LState) *binding {
	m := lua.RunOf(l).Machine()
	if b := h.existingBinding(m); b != nil {
		return b
	}

	decoded, err := lua.DecodeJSON(l, h.config)
	config, ok := decoded.(*glua.LTable)
	if !ok {
		l.RaiseError("decode config: expected an object: %v", err)
	}
	if h.schema != nil {
		indexSets(l, h.schema.Field("config"), config)
	}

	l.SetField(config, "__key__", glua.LString("plugins:"+h.scope.Plugin+":"+h.scope.ID))
	l.SetField(config, "__seq__", glua.LNumber(h.sequence))
	b := &binding{m, h.module(l), config}
	h.bindings[m.ID].Store(b)
	if !h.removed.Load() {
		m.Keep(config)
	}
	return b
}

// indexSets makes set[member] true for the members of each set in a config, as Kong does.
func indexSets(l *glua.LState, f *schema.Field, v glua.LValue) {
	t, ok := v.(*glua.LTable)
	if !ok || f == nil {
		return
	}

	for i := range f.Fields {
		indexSets(l, &f.Fields[i], t.RawGetString(f.Fields[i].Name))
	}

	members := l.CreateTable(0, 1)
	t.ForEach(func(_, member glua.LValue) {
		indexSets(l, cmp.Or(f.Elements, f.Values), member)
		if f.Type == schema.Set && member.Type() == glua.LTString {
			members.RawSet(member, member)
		}
	})

	if f.Type == schema.Set && t.Len() > 0 {
		t.Metatable = l.CreateTable(0, 1)
		l.SetField(t.Metatable, "__index", members)
	}
}

// Phase returns the function that runs one phase. For the body filter, use Filter.
func (h *Handler) Phase(phase ops.Phase) func(x *pdk.Exchange) error {
	name := phase.String()
	return func(x *pdk.Exchange) error {
		return h.kit.runPhase(x, !h.scope.IsUploaded, func(s *session, r *lua.Run) error {
			if err := h.call(s, r, phase, name); err != nil {
				return err
			}
			return s.flushOutput(r)
		})
	}
}

// Filter runs body_filter over one chunk of the response and returns the chunk to send.
func (h *Handler) Filter(x *pdk.Exchange, collected *Collected, chunk []byte, last bool) ([]byte, error) {
	if collected.ended {
		return nil, nil
	}
	err := runOnVM(h.kit.pool, x, func(s *session, r *lua.Run) (err error) {
		chunk, collected.ended, err = s.filterChunk(collected, chunk, last, func() error { return h.call(s, r, ops.BodyFilter, "body_filter") })
		return err
	})
	return chunk, err
}

func (h *Handler) call(s *session, r *lua.Run, phase ops.Phase, name string) (err error) {
	h.kit.startWorker(r)
	s.phase = phase
	s.plugin = h.scope
	s.installed = !h.scope.IsUploaded
	defer func() { s.installed = false }()
	b := h.existingBinding(r.Machine())
	if b == nil {
		b, err = h.bindProtected(r)
		if b == nil {
			return withTraceback(r, cmp.Or(err, errors.New("the handler exited while it was loaded")))
		}
	}
	if _, err := r.Apply(r.State().GetField(b.module, name), b.module, b.config); err != nil {
		return withTraceback(r, err)
	}
	return nil
}

func (h *Handler) bindProtected(r *lua.Run) (b *binding, err error) {
	err = r.Do(func(l *glua.LState) { b = h.bindToVM(l) })
	return b, err
}

// handlerSet holds the live handlers by plugin config ID. An ID has two handlers while its config is
// being replaced.
type handlerSet struct {
	mu   sync.Mutex
	byID map[string][]*Handler
	// added counts the handlers so far.
	added int
	// controls holds the pdk.Control of each plugin that has had a handler, by name.
	controls sync.Map
}

func (set *handlerSet) add(h *Handler) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.added++
	h.sequence = set.added
	set.byID[h.scope.ID] = append(set.byID[h.scope.ID], h)
}

func (set *handlerSet) remove(h *Handler) {
	set.mu.Lock()
	defer set.mu.Unlock()
	id := h.scope.ID
	set.byID[id] = slices.DeleteFunc(set.byID[id], func(other *Handler) bool { return other == h })
	if len(set.byID[id]) == 0 {
		delete(set.byID, id)
	}
}

func (set *handlerSet) newest(id string) *Handler {
	set.mu.Lock()
	defer set.mu.Unlock()
	if list := set.byID[id]; len(list) > 0 {
		return list[len(list)-1]
	}
	return nil
}
