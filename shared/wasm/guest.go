package wasm

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tetratelabs/wazero/api"
)

// guest is what the ABI calls a context: that of a filter, or of one of its exchanges. All of
// it belongs to who has the instance locked.
type guest struct {
	i  *instance
	f  *Filter
	id uint32

	// Of a filter: how many exchanges have guests below it, and what ends its ticks.
	users    int
	stopTick context.CancelFunc

	// Of an exchange: root is the filter's guest, run the way of the exchange.
	root *guest
	run  *run
	// open tells that the exchange may be touched: its goroutine is in the filter, or waits.
	open bool
	// pending calls will come back through answers; resumed is set by a filter that wants
	// the exchange to go on, which woken tells.
	pending int
	answers chan *answer
	resumed bool
	woken   chan struct{}
	// answer is what the filter may read of a call that came back.
	answer *answer
	// seen tells that the request's body was shown already.
	seen bool
	// held is what a filter wants to see of a response's body in one piece, while it holds.
	held        []byte
	holds, full bool
}

// maxCalls bounds the calls of one exchange that a filter waits for at a time.
const maxCalls = 32

// maxPause is how long a request waits for a timer of its filter to go on.
const maxPause = time.Minute

// Actions that filters return.
const actionPause = 1

var (
	errStuck = errors.New("it paused the request with nothing pending that could resume it")
	errPause = fmt.Errorf("it paused the request for more than %v", maxPause)
	errLost  = errors.New("it was stopped while the request waited")
)

// attach gives an exchange a guest on an instance, which is locked then. One whose instance has
// ended begins anew on another one, but not before the request went on: what the filter knew
// of it may be why it would refuse it.
func (g *guest) attach() error {
	if g.i != nil {
		g.i.mu.Lock()
		if !g.i.dead {
			return nil
		}
		g.i.mu.Unlock()
		if g.run.step < stepResponse {
			return errLost
		}
	}
	i, err := g.f.m.take()
	if err != nil {
		return err
	}
	root, err := i.root(g.f)
	if err != nil {
		i.mu.Unlock()
		return err
	}
	*g = guest{i: i, f: g.f, id: i.id(), root: root, run: g.run, seen: g.seen, held: g.held, holds: g.holds, full: g.full}
	i.guests[g.id] = g
	root.users++
	if i.created != nil {
		if _, err := i.call(g, i.created, uint64(g.id), uint64(root.id)); err != nil {
			i.mu.Unlock()
			return err
		}
	}
	return nil
}

// visit has the filter look at the exchange, and waits when it wants to pause it.
func (g *guest) visit(fn func(i *instance) api.Function, waits bool, args ...uint64) (paused bool, err error) {
	if err := g.attach(); err != nil {
		return false, err
	}
	defer func() { g.i.mu.Unlock() }()
	g.open = true
	defer func() { g.open = false }()
	if err := g.taken(); err != nil {
		return false, err
	}
	entry := fn(g.i)
	if entry == nil {
		return false, nil
	}
	g.resumed = false
	action, err := g.i.call(g, entry, append([]uint64{uint64(g.id)}, args...)...)
	if err != nil {
		return false, err
	}
	paused = uint32(action) == actionPause //nolint:gosec // an enumeration
	if paused && waits {
		return g.wait()
	}
	return paused, nil
}

// wait lets the instance go until the filter's calls are back. It reports a pause that no
// call will end.
func (g *guest) wait() (paused bool, err error) {
	called := g.pending > 0
	for g.pending > 0 && !g.run.x.Exited() {
		answers := g.answers
		g.i.mu.Unlock()
		back := <-answers // its time is bounded
		g.i.mu.Lock()
		if g.i.dead {
			return false, errLost
		}
		if err := g.give(back); err != nil {
			return false, err
		}
	}
	return !called && !g.resumed && !g.run.x.Exited(), nil
}

// rest waits for a timer of the filter to let the request go on.
func (g *guest) rest() error {
	if err := g.attach(); err != nil {
		return err
	}
	defer g.i.mu.Unlock()
	if g.root.stopTick == nil {
		return errStuck
	}
	g.woken = make(chan struct{}, 1)
	g.open = true
	defer func() { g.open, g.woken = false, nil }()
	timer := time.NewTimer(maxPause)
	defer timer.Stop()
	for !g.resumed && !g.run.x.Exited() {
		woken, late := g.woken, false
		g.i.mu.Unlock()
		select {
		case <-woken:
		case <-timer.C:
			late = true
		}
		g.i.mu.Lock()
		switch {
		case g.i.dead:
			return errLost
		case late && !g.resumed && !g.run.x.Exited():
			return errPause
		}
	}
	return nil
}

// wake lets an exchange go on that rests.
func (g *guest) wake() {
	if g.woken != nil {
		select {
		case g.woken <- struct{}{}:
		default:
		}
	}
}

// taken gives the filter what has come back of calls that it did not wait for.
func (g *guest) taken() error {
	for g.pending > 0 {
		select {
		case a := <-g.answers:
			if err := g.give(a); err != nil {
				return err
			}
		default:
			return nil
		}
	}
	return nil
}

// give calls the filter back.
func (g *guest) give(a *answer) error {
	g.pending--
	root := g.root
	if root == nil {
		root = g
	}
	g.answer = a
	defer func() { g.answer = nil }()
	var err error
	switch {
	case a.foreign && g.i.foreign != nil:
		_, err = g.i.call(g, g.i.foreign, uint64(g.id), 0, uint64(len(a.body)))
	case !a.foreign && g.i.called != nil:
		_, err = g.i.call(g, g.i.called, uint64(root.id), uint64(a.token), uint64(len(a.header)), uint64(len(a.body)), uint64(len(a.trailer)))
	}
	return err
}

// leave ends the guest. The instance must be locked.
func (g *guest) leave() error {
	delete(g.i.guests, g.id)
	if g.root == nil {
		delete(g.i.roots, g.f)
		g.stopTicks()
	}
	if g.i.done != nil {
		if _, err := g.i.call(g, g.i.done, uint64(g.id)); err != nil {
			return err
		}
	}
	if g.i.deleted != nil {
		if _, err := g.i.call(g, g.i.deleted, uint64(g.id)); err != nil {
			return err
		}
	}
	if g.root != nil {
		if g.root.users--; g.root.users == 0 && g.f.gone.Load() {
			return g.root.leave()
		}
	}
	return nil
}
