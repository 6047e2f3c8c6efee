package memory

import (
	"bytes"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

// percent is one percent of the limit of a simulated process.
const percent = 10 << 20

// simulatedProcess simulates a runtime whose garbage is collected only on demand.
type simulatedProcess struct {
	monitor

	inUse, garbage int64
	current        Load
	live, cycles   atomic.Int64
	allowance      Allowance
	log            bytes.Buffer
}

func simulate(t *testing.T, name string, test func(t *testing.T, p *simulatedProcess)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			p := &simulatedProcess{}
			p.o = MonitorOptions{
				Limit: 100 * percent, Logger: hclog.New(&hclog.LoggerOptions{Output: &p.log}),
				Load: func() Load { return p.current }, Apply: func(a Allowance) { p.allowance = a },
			}
			p.divisor = 1
			p.read = func() sample {
				return sample{live: p.live.Load(), allocated: p.inUse + p.garbage, cycles: p.cycles.Load()}
			}
			p.collect = func() {
				p.live.Store(p.inUse)
				p.cycles.Add(1)
			}
			test(t, p)
		})
	})
}

// setUsage changes the memory in use, collects garbage once, and lets the monitor run for d.
func (p *simulatedProcess) setUsage(percents int64, load Load, d time.Duration) {
	p.inUse, p.current = percents*percent, load
	p.collect()
	p.run(d)
}

func (p *simulatedProcess) run(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(p.sampleOnce())
	}
}

func (p *simulatedProcess) expect(t *testing.T, bodies, headroom, divisor int64) {
	t.Helper()
	if a := p.allowance; a.Bodies != bodies*percent || a.Headroom != headroom*percent || a.Divisor != divisor {
		t.Errorf("bodies %d%%, headroom %d%%, divisor %d; want %d%%, %d%%, %d", a.Bodies/percent, a.Headroom/percent, a.Divisor, bodies, headroom, divisor)
	}
}

func TestMonitor(t *testing.T) {
	simulate(t, "garbage is no pressure", func(t *testing.T, p *simulatedProcess) {
		p.garbage = 75 * percent
		p.setUsage(10, Load{}, time.Minute)
		p.expect(t, 60, 65, 1)
		if p.cycles.Load() != 1 || p.log.Len() != 0 {
			t.Errorf("%d collections, log %q", p.cycles.Load(), &p.log)
		}
	})

	simulate(t, "one high measurement shrinks nothing", func(t *testing.T, p *simulatedProcess) {
		p.setUsage(10, Load{}, time.Second)
		p.live.Store(80 * percent)
		p.cycles.Add(1)
		p.run(time.Second)
		if p.allowance.Divisor != 1 || p.log.Len() != 0 {
			t.Errorf("%+v, log %q", p.allowance, &p.log)
		}
	})

	simulate(t, "bodies get what caches leave", func(t *testing.T, p *simulatedProcess) {
		p.setUsage(60, Load{Bodies: 5 * percent}, time.Second)
		p.expect(t, 15, 15, 1)
	})

	simulate(t, "connections are limited until they close", func(t *testing.T, p *simulatedProcess) {
		p.setUsage(10, Load{}, time.Second)
		p.setUsage(78, Load{Connections: 30 * percent}, 10*time.Minute)
		if a := p.allowance; a.Headroom != -3*percent || a.Divisor != maxDivisor || a.Bodies != p.o.Limit/minBodyDivisor {
			t.Errorf("under pressure: %+v", a)
		}

		p.garbage, p.inUse, p.current = 68*percent, 10*percent, Load{} // the memory becomes garbage, but only the monitor can trigger a collection
		p.run(10 * time.Second)
		p.expect(t, 60, 65, 1)
		if !strings.Contains(p.log.String(), "memory pressure has ended") {
			t.Errorf("log %q", &p.log)
		}
	})

	simulate(t, "a large configuration leaves room", func(t *testing.T, p *simulatedProcess) {
		p.setUsage(80, Load{}, 10*time.Minute)
		if a := p.allowance; a.Headroom != workingPercent*percent || a.Bodies <= 0 {
			t.Errorf("idle: %+v", a)
		}
		if n := p.cycles.Load(); n > 50 {
			t.Errorf("%d collections in 10 minutes", n)
		}

		p.setUsage(83, Load{Connections: 20 * percent}, time.Minute)
		if p.allowance.Headroom != 7*percent {
			t.Errorf("with connections: %+v", p.allowance)
		}
		if strings.Count(p.log.String(), "the configuration") != 1 {
			t.Errorf("log %q", &p.log)
		}
	})
}

func TestRuntimeReaderExcludesGarbage(t *testing.T) {
	const size = 64 << 20
	read := newRuntimeReader()
	held := make([]byte, size)
	runtime.GC()
	with := read()
	runtime.KeepAlive(held)
	runtime.GC()
	if without := read(); with.live < size || without.live > size/2 || without.cycles <= with.cycles {
		t.Errorf("with %d bytes: %+v; without: %+v", size, with, without)
	}
}
