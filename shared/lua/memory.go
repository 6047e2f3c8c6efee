package lua

import (
	"strings"

	glua "github.com/yuin/gopher-lua"
)

// chargeAllocation counts n bytes for a run, and reports whether they fit in the VM's memory limit. The running
// total includes garbage. When it exceeds the limit, chargeAllocation replaces it with the measured size of the
// reachable values and checks again.
func (m *VM) chargeAllocation(r *Run, n int64) bool {
	m.allocated += n
	if m.live+m.allocated+m.held <= m.pool.limits.Memory {
		return r.chargeAccount(n)
	}
	if n <= m.pool.limits.Memory {
		r.instructionsLeft -= m.collect()
		m.allocated = n
	}
	if m.live+m.allocated+m.held <= m.pool.limits.Memory {
		return r.chargeAccount(n)
	}
	m.allocated -= n // the allocation does not happen
	r.stopWithError(ErrMemory)
	return false
}

// Sized is an optional interface of a userdata's Value, for values that hold memory outside Lua.
type Sized interface {
	// MemorySize returns the bytes that count against the memory limit.
	MemorySize() int
}

// heapWalker adds up the size of reachable values.
type heapWalker struct {
	// threadBytes is the part of bytes that threads take.
	bytes, threadBytes int64
	seen               map[address]struct{}
	todo               []glua.LValue
	// weak lists the tables that have weak keys or values.
	weak []*glua.LTable
	// skipEnvironments excludes the global tables of functions. It is set when measuring for an
	// Account.
	skipEnvironments bool
}

// Holder is an optional interface of VM.Value, for Lua values that Go code keeps in use. They stay in
// weak tables and are not finalized. Unlike those passed to Keep, they do not count against the memory
// limit, except for coroutines, so the holder must bound them.
type Holder interface {
	// HeldValues returns the values. It is called with the VM locked.
	HeldValues() []glua.LValue
}

// collect measures the reachable values, and returns their number. Go frees the others, once collect has
// removed them from weak tables, ended the goroutines of those that are coroutines, and queued those
// that have a finalizer.
func (m *VM) collect() (visited int) {
	w := &heapWalker{seen: map[address]struct{}{}}
	w.add(m.main.G.Registry)
	w.add(m.main.G.Global)
	w.add(m.main)
	for t := range m.kept {
		w.add(t)
	}
	for _, f := range m.loaded {
		w.add(f.fn)
	}
	for _, r := range m.runs {
		if r.busy {
			w.add(r.state)
		}
	}
	for c := range m.coroutines {
		if c.status != suspended {
			w.add(c.meter.state)
		}
	}
	for _, v := range m.modules {
		w.add(v)
	}
	for _, proxy := range m.finalizers.due {
		w.add(proxy)
	}
	w.visitPending()
	visited = len(w.seen)
	// The holder may have far more than the VM, so it is asked only if that can change the outcome.
	if holder, ok := m.Value.(Holder); ok && m.wouldDropValues(w) {
		m.finalizers.uncounted = w.visitUncounted(holder.HeldValues())
	}
	m.queueFinalizers(w)
	for _, t := range w.weak {
		w.clearWeakEntries(t)
	}
	for c := range m.coroutines {
		if w.isGarbage(c.meter.state) {
			m.endCoroutine(c)
		}
	}
	m.live, m.allocated = max(w.bytes, 0), 0
	return visited
}

// wouldDropValues reports whether Lua code could notice the loss of a value that w has not reached.
func (m *VM) wouldDropValues(w *heapWalker) (found bool) {
	for c := range m.coroutines {
		found = found || w.isGarbage(c.meter.state)
	}
	for _, proxy := range m.finalizers.proxies {
		found = found || w.isGarbage(proxy)
	}
	for _, t := range w.weak {
		t.ForEach(func(key, value glua.LValue) { found = found || w.isGarbage(key) || w.isGarbage(value) })
	}
	return found
}

// visitUncounted visits values, but counts only the bytes of threads. It returns the other bytes.
func (w *heapWalker) visitUncounted(values []glua.LValue) (uncounted int64) {
	before := w.bytes - w.threadBytes
	for _, v := range values {
		w.add(v)
	}
	w.visitPending()
	uncounted = w.bytes - w.threadBytes - before
	w.bytes -= uncounted
	return uncounted
}

// weakness reports whether the keys and the values of a table are weak.
func weakness(t *glua.LTable) (keys, values bool) {
	meta := asTable(t.Metatable)
	if meta == nil {
		return false, false
	}
	mode, _ := meta.RawGetString("__mode").(glua.LString)
	return strings.Contains(string(mode), "k"), strings.Contains(string(mode), "v")
}

// objectAddress returns the address of a value that weak tables can lose, and otherwise nil.
func objectAddress(v glua.LValue) address {
	switch v := v.(type) {
	case *glua.LTable:
		return addressOf(v)
	case *glua.LFunction:
		return addressOf(v)
	case *glua.LState:
		return addressOf(v)
	case *glua.LUserData:
		if v != nullValue && v != emptyArrayValue {
			return addressOf(v)
		}
	}
	return nil
}

func (w *heapWalker) isGarbage(v glua.LValue) bool {
	p := objectAddress(v)
	_, reached := w.seen[p]
	return p != nil && !reached
}

func (w *heapWalker) clearWeakEntries(t *glua.LTable) {
	f := tableOf(t)
	for _, key := range f.keys {
		if w.isGarbage(key) {
			f.forget(key)
			w.bytes -= entryBytes
		}
	}
	w.clearValues(t, w.isGarbage)
}

// clearValues removes the entries of t for whose values drop returns true.
func (w *heapWalker) clearValues(t *glua.LTable, drop func(glua.LValue) bool) {
	f := tableOf(t)
	for i, v := range f.array {
		if v != nil && drop(v) {
			f.array[i] = glua.LNil
		}
	}
	for _, key := range f.keys {
		if drop(t.RawGetH(key)) {
			t.RawSetH(key, glua.LNil)
			w.bytes -= entryBytes
		}
	}
}

func (w *heapWalker) visitPending() {
	for len(w.todo) > 0 {
		last := len(w.todo) - 1
		v := w.todo[last]
		w.todo = w.todo[:last]
		w.visit(v)
	}
}

func (w *heapWalker) firstVisit(p address) bool {
	if _, ok := w.seen[p]; ok {
		return false
	}
	w.seen[p] = struct{}{}
	return true
}

func (w *heapWalker) add(v glua.LValue) {
	if s, ok := v.(glua.LString); ok {
		if len(s) > 32 && w.firstVisit(stringAddress(s)) {
			w.bytes += int64(len(s))
		}
	} else if p := objectAddress(v); p != nil && w.firstVisit(p) {
		w.todo = append(w.todo, v)
	}
}

func (w *heapWalker) visit(v glua.LValue) {
	switch v := v.(type) {
	case *glua.LTable:
		f := tableOf(v)
		w.bytes += tableBytes + int64(cap(f.array)+len(f.keys)-len(f.k2i))*16 + int64(len(f.k2i))*entryBytes
		if w.skipEnvironments && len(f.keys) > 0 {
			w.bytes += hashPartOverheadBytes
		}
		weakKeys, weakValues := weakness(v)
		if weakKeys || weakValues {
			w.weak = append(w.weak, v)
		}
		w.add(v.Metatable)
		v.ForEach(func(key, value glua.LValue) {
			if !weakKeys || objectAddress(key) == nil {
				w.add(key)
			}
			if !weakValues || objectAddress(value) == nil {
				w.add(value)
			}
		})
	case *glua.LUserData:
		w.bytes += tableBytes
		if sized, ok := v.Value.(Sized); ok {
			w.bytes += int64(sized.MemorySize())
		}
		w.add(v.Metatable)
		if v.Env != nil && !w.skipEnvironments {
			w.add(v.Env)
		}
	case *glua.LState:
		t := threadOf(v)
		size := threadBytes + int64(stackBytes(t))
		if m, ok := v.Context().(*instructionMeter); ok && m.coroutine != nil && m.coroutine.next != nil {
			size += coroutineBytes
		} else if ok && m.lightThread != nil {
			for _, result := range m.lightThread.Results {
				w.add(result)
			}
			w.add(m.lightThread.failure)
		}
		w.bytes, w.threadBytes = w.bytes+size, w.threadBytes+size
		for _, register := range t.reg.array[:t.reg.top] {
			w.add(register)
		}
		for frame := t.currentFrame; frame != nil; frame = frame.Parent {
			w.add(frame.Fn)
		}
	case *glua.LFunction:
		w.bytes += functionBytes
		if v.Env != nil && !w.skipEnvironments {
			w.add(v.Env)
		}
		for _, u := range v.Upvalues {
			if u != nil && w.firstVisit(addressOf(u)) {
				w.bytes += upvalueBytes
				w.add(u.Value())
			}
		}
	}
}
