package kit

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/ops"
)

const (
	// maxTimers bounds the pending and running timers of a node.
	maxTimers = 16384
	// maxSleep bounds the total time that one request may sleep, so that a loop around ngx.sleep ends.
	maxSleep = time.Minute
	// shutdownGrace is how long timers may flush their data when the node stops.
	shutdownGrace = 3 * time.Second
)

// backgroundTasks owns the goroutines of timers and events.
type backgroundTasks struct {
	pending, running atomic.Int64
	exiting          chan struct{}
	work             sync.WaitGroup

	mu     sync.Mutex
	closed bool
}

// start runs fn in a goroutine, unless the node is stopping.
func (b *backgroundTasks) start(fn func()) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed {
		b.work.Go(fn)
	}
	return !b.closed
}

func (b *backgroundTasks) isExiting() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.closed
}

// StopTimers fires the pending timers of a pool at once, with their "premature" argument set to true,
// and rejects new timers.
func StopTimers(pool *lua.Pool) {
	b := &kitOf(pool).background
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed {
		b.closed = true
		close(b.exiting)
	}
}

// Close stops the timers of a pool, waits briefly for them, and closes its connections.
func Close(pool *lua.Pool) {
	StopTimers(pool)
	k := kitOf(pool)
	kill := time.AfterFunc(shutdownGrace, pool.Close)
	k.background.work.Wait()
	kill.Stop()
	pool.Close()
	k.resty.Close()
}

func timerMethods() map[string]method {
	return map[string]method{
		"at":            func(c call) int { return c.startTimer(false) },
		"every":         func(c call) int { return c.startTimer(true) },
		"pending_count": func(c call) int { return c.pushNumber(float64(c.k.background.pending.Load())) },
		"running_count": func(c call) int { return c.pushNumber(float64(c.k.background.running.Load())) },
	}
}

// timer is a callback scheduled by ngx.timer.at or ngx.timer.every. It runs on the VM that created it.
type timer struct {
	origin
	vm     *lua.VM
	delay  time.Duration
	repeat bool
	fn     glua.LValue
	args   []glua.LValue
}

func (c call) startTimer(repeat bool) int {
	c.refuseIfUploaded("timers")
	r := lua.RunOf(c.LState)
	k := c.k

	t := &timer{c.s.origin(), r.Machine(), lua.Seconds(float64(c.CheckNumber(1))), repeat, c.CheckFunction(2), lua.Arguments(c.LState, 3)}
	if repeat && t.delay < time.Millisecond {
		c.errorf("delay cannot be zero")
	}

	if k.background.pending.Load()+k.background.running.Load() >= maxTimers {
		return c.fail("too many pending timers")
	}

	refs := c.CreateTable(c.GetTop(), 0) // makes the timer's values count against the VM's memory limit
	for _, v := range lua.Arguments(c.LState, 2) {
		refs.Append(v)
	}

	if !k.background.start(func() { k.runTimer(t, refs) }) {
		return c.fail("process exiting")
	}

	k.background.pending.Add(1)
	t.vm.Keep(refs)
	return c.pushBool(true)
}

func (k *kit) runTimer(t *timer, refs *glua.LTable) {
	b := &k.background
	wakeup := time.NewTimer(t.delay)
	defer wakeup.Stop()
	for again := true; again; {
		premature := false
		select {
		case <-wakeup.C:
		case <-b.exiting:
			premature = t.delay > 0
		}
		if t.vm.Retired() {
			break // init_worker has started new timers on the replacement VM
		}

		wakeup.Reset(t.delay)
		b.pending.Add(-1)
		b.running.Add(1)
		s := t.newSession("timer")
		_, _ = k.pool.Run(t.vm, s, k.requestlessRun(s, func(l *glua.LState) { // requestlessRun logs errors
			lua.RunOf(l).Background = t.installed
			callLuaFunction(l, t.fn, append([]glua.LValue{glua.LBool(premature)}, t.args...)...)
		}))
		b.running.Add(-1)
		b.pending.Add(1)
		again = t.repeat && !premature
	}

	t.vm.Lock()
	defer t.vm.Unlock()
	b.pending.Add(-1)
	t.vm.Forget(refs)
}

func sleep(c call) int {
	r := lua.RunOf(c.LState)
	d := lua.Seconds(float64(c.CheckNumber(1)))
	if d < 0 || (d > maxSleep && !r.Background) {
		c.errorf("invalid sleep duration %s", lua.ToString(c.LState, c.Get(1)))
	}
	c.allowWaiting()
	r.Sleep(d, nil)
	return 0
}

// allowWaiting raises an error if the phase cannot wait, or if the request has waited for too long.
func (c call) allowWaiting() {
	r := lua.RunOf(c.LState)
	if c.s.backgroundPhase == "" {
		c.operationCall().Allow(ops.BodyPhases | ops.Certificate | ops.Preread)
	}
	if c.s.firstSleep.IsZero() {
		c.s.firstSleep = time.Now()
	} else if !r.Background && time.Since(c.s.firstSleep) > maxSleep {
		c.errorf("still sleeping after %s", maxSleep)
	}
	r.Work(c.LState, 100)
}

func threadMethods() map[string]method {
	return map[string]method{
		"spawn": func(c call) int {
			t := lua.RunOf(c.LState).Spawn(c.LState, c.CheckFunction(1), lua.Arguments(c.LState, 2), func(err error) {
				c.s.log(c.k, hclog.Error, "Lua thread failed", "error", c.s.plugin.Redact(err))
			})
			return lua.Return(c.LState, t.Value())
		},
		"wait": waitForThread,
		"kill": func(c call) int {
			t := lua.ThreadOf(c.CheckThread(1))
			if t == nil {
				return c.fail("already waited or killed")
			}
			if t.Done {
				return c.fail("already terminated")
			}
			t.Kill()
			return c.pushBool(true)
		},
	}
}

func waitForThread(c call) int {
	c.CheckAny(1)
	var threads []*lua.Thread
	for i := range c.GetTop() {
		if t := lua.ThreadOf(c.CheckThread(i + 1)); t != nil {
			threads = append(threads, t)
		}
	}
	if len(threads) == 0 {
		return c.fail("already waited or killed")
	}
	first := lua.RunOf(c.LState).Wait(threads)
	if first < 0 {
		c.errorf("only the request or timer that spawned a thread can wait for it")
	}
	return lua.Return(c.LState, threads[first].Reap()...)
}
