package wasm

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/tetratelabs/wazero/api"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Filter is a filter with its configuration. It is safe for concurrent use.
type Filter struct {
	m *module
	// Name as chains have it.
	Name   string
	config []byte
	env    pdk.Env
	slot   int
	gone   atomic.Bool
	// why is set for a filter that this machine can not run: its requests fail.
	why error
}

// NewFilter makes a filter, which ends with env. config is any JSON; what is in a string is
// given to the filter as it is. An error says why this machine can't run it. When env only
// validates, nothing of the filter stays.
func (r *Runtime) NewFilter(env pdk.Env, name string, config json.RawMessage) (made *Filter, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the interpreter panicked: %v", p)
		}
	}()
	if !r.Has(name) {
		return nil, errors.New("this node does not have the filter " + name)
	}
	f := &Filter{m: r.modules[name], Name: name, env: env, slot: env.Slot()}
	if err := f.configure(config); err != nil {
		return nil, err
	}
	if err := f.m.prepare(); err != nil {
		return nil, err
	}
	err = f.begin()
	if err != nil || env.Validating() {
		f.drop()
		return f, err
	}
	env.Go(func(ctx context.Context) {
		<-ctx.Done()
		f.drop() //nolint:contextcheck // what a filter does is bounded by its own time
	})
	return f, nil
}

// begin asks the filter whether it takes its configuration.
func (f *Filter) begin() error {
	i, err := f.m.take()
	if err != nil {
		return err
	}
	defer i.mu.Unlock()
	_, err = i.root(f)
	return err
}

// Broken stands for a filter that can't be made. Requests that need it are answered as those
// of a filter that failed: going on without it could let through what it is there to stop.
func Broken(env pdk.Env, name string, why error) *Filter {
	return &Filter{Name: name, env: env, slot: env.Slot(), why: why}
}

func (f *Filter) configure(config json.RawMessage) error {
	switch {
	case len(config) == 0 || string(config) == "null":
	case config[0] == '"':
		var text string
		if err := json.Unmarshal(config, &text); err != nil {
			return fmt.Errorf("decode config: %w", err)
		}
		f.config = []byte(text)
	default:
		f.config = bytes.Clone(config)
	}
	return nil
}

// drop ends the guests of the filter itself that no request needs. The last request ends the
// others: it may wait for their ticks.
func (f *Filter) drop() {
	f.gone.Store(true)
	p := f.m.instances.Load()
	if p == nil {
		return
	}
	for _, i := range *p {
		i.mu.Lock()
		if g := i.roots[f]; g != nil && g.users == 0 && !i.dead {
			_ = g.leave() // the instance is replaced if it fails
		}
		i.mu.Unlock()
	}
}

// root finds or makes the guest of a filter itself. The instance must be locked.
func (i *instance) root(f *Filter) (*guest, error) {
	if g := i.roots[f]; g != nil {
		return g, nil
	}
	g := &guest{i: i, f: f, id: i.id()}
	i.guests[g.id], i.roots[f] = g, g
	if i.created != nil {
		if _, err := i.call(g, i.created, uint64(g.id), 0); err != nil {
			return nil, fmt.Errorf("filter %s: %w", f.Name, err)
		}
	}
	for _, step := range []struct {
		fn     api.Function
		size   int
		refuse string
	}{{i.started, 0, "failed to start"}, {i.configured, len(f.config), "rejected its configuration"}} {
		if step.fn == nil {
			continue
		}
		good, err := i.call(g, step.fn, uint64(g.id), uint64(step.size)) //nolint:gosec // a length
		switch said := i.said; {
		case err != nil:
			return nil, fmt.Errorf("filter %s: %w", f.Name, err)
		case uint32(good) == 0: //nolint:gosec // a boolean
			_ = g.leave() // it is refused anyway
			if said != "" {
				step.refuse += ": " + said
			}
			return nil, fmt.Errorf("filter %s %s", f.Name, step.refuse)
		}
	}
	return g, nil
}

// ticks calls the filter every so often, until it wants another period or ends.
func (g *guest) ticks(period time.Duration) {
	g.stopTicks()
	if period <= 0 || g.f.env.Validating() {
		return
	}
	ctx, stop := context.WithCancel(g.i.m.r.ctx)
	g.stopTick = stop
	_ = g.i.m.r.background(func(context.Context) { // at the end there are none
		ticker := time.NewTicker(period)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				g.enter(func() error {
					if ctx.Err() != nil || g.i.ticked == nil {
						return nil
					}
					_, err := g.i.call(g, g.i.ticked, uint64(g.id)) //nolint:contextcheck // what a filter does is bounded by its own time
					return err
				})
			}
		}
	})
}

func (g *guest) stopTicks() {
	if g.stopTick != nil {
		g.stopTick()
		g.stopTick = nil
	}
}

// enter runs fn in the background of a filter, with its instance locked.
func (g *guest) enter(fn func() error) {
	g.i.mu.Lock()
	defer g.i.mu.Unlock()
	if g.i.dead || g.i.guests[g.id] != g {
		return
	}
	if err := fn(); err != nil {
		g.i.m.r.log.Error("filter failed in the background", "filter", g.f.Name, "error", err)
	}
}

// Works tells a filter from one that stands for what can't be made.
func (f *Filter) Works() bool { return f != nil && f.why == nil }
