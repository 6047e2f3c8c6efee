package lua

import (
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

// Holder is an optional interface of VM.Value and of a userdata's Value, for Lua values that Go code keeps
// in use. Held values stay in weak tables and are not finalized. Among the values that VM.Value holds, only
// coroutines count against the memory limit, so VM.Value must limit the rest itself.
type Holder interface {
	// HeldValues returns the values. It is called with the VM locked.
	HeldValues() []glua.LValue
}

// collect measures the reachable values and returns their number. So that Go can free the unreachable
// values, it removes them from weak tables, ends the goroutines of unreachable coroutines, and queues
// finalizers.
func (m *VM) collect() (visited int) {
	w := &heapWalker{seen: map[address]struct{}{}}
	m.visitState(w)
	stateBytes := w.bytes
	m.visitRequests(w)
	m.inRequests = w.bytes - stateBytes
	visited = len(w.seen)

	// The holder may keep far more values than the VM, so they are visited only if that can change the outcome.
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

	m.live = max(w.bytes, 0)
	m.allocated = 0
	return visited
}

// visitState visits what the VM keeps between requests.
func (m *VM) visitState(w *heapWalker) {
	w.add(m.main.G.Registry)
	w.add(m.main.G.Global)
	w.add(m.main)

	for t, k := range m.kept {
		if k.outlivesRequests {
			w.add(t)
		}
	}

	for _, f := range m.loaded {
		w.add(f.fn)
		if f.module != nil {
			w.add(f.module)
		}
	}

	for _, v := range m.modules {
		w.add(v)
	}

	for _, proxy := range m.finalizers.due {
		w.add(proxy)
	}

	for _, r := range m.runs {
		if r.busy && r.Background {
			w.add(r.state)
		}
	}
	w.visitPending()
}

// visitRequests visits what unfinished requests refer to.
func (m *VM) visitRequests(w *heapWalker) {
	for t := range m.kept {
		w.add(t)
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
	w.visitPending()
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
