package pluginserver

import (
	"errors"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/ops"
)

// instance is one config at its server. It is started when an event needs it, again when the
// server has forgotten it, and closed when the config and the last event are gone.
type instance struct {
	life   *life
	plugin string
	config []byte
	host   ops.Host
	scope  *ops.Scope

	// mu guards what follows.
	mu      sync.Mutex
	started bool
	at      address
	// starting is there while one event starts the instance for all.
	starting *starting
	events   int
	dropped  bool
}

// address is where an instance is: its id at the server of an epoch. The next server gives the same
// ids to other instances.
type address struct{ id, epoch int64 }

type starting struct {
	done chan struct{}
	at   address
	err  error
}

// tries is how often an event is tried whose instance the server does not know.
const tries = 3

var errGivenUp = errors.New("the plugin server repeatedly exits or loses the new instance")

// event runs a phase at the server. entry is that of ops.Caller.
func (i *instance) event(x *pdk.Exchange, phase ops.Phase, name, entry string) error {
	caller := ops.Caller{Host: i.host, Scope: i.scope, Phase: phase, Entry: entry}
	began, waited := time.Now(), time.Duration(0)
	w := watched(x)
	defer w.end()
	err := i.run(w, name, func(c *conn) asker {
		return func(function string, args []any) ([]any, bool, error) {
			at := time.Now()
			i.life.pause(c) // the server waits for us now
			results, ended, err := caller.Call(x, function, args)
			err = errors.Join(err, i.life.resume(c))
			took := time.Since(at)
			waited, c.until = waited+took, c.until.Add(took) // which is not the server's time
			return results, ended, err
		}
	})
	if errors.Is(err, pdk.ErrClientGone) {
		i.life.count(i.plugin, name, x, time.Since(began)-waited, nil) // nobody's fault
		return pdk.ErrClientGone
	}
	i.life.count(i.plugin, name, x, time.Since(began)-waited, err)
	return err
}

func (i *instance) run(w *watch, phase string, ask func(c *conn) asker) error {
	i.enter()
	defer i.leave()
	for range tries {
		at, err := i.ensure(w)
		if err != nil {
			return err
		}
		err = i.life.talk(w, func(c *conn) (func() error, error) {
			if c.epoch != at.epoch {
				return nil, errForgotten
			}
			return i.life.host.protocol.event(c, at.id, phase, ask(c))
		})
		if !errors.Is(err, errForgotten) {
			return err
		}
		i.forget(at)
		i.life.forgetIdle() // they may be as old
	}
	return errGivenUp
}

func (i *instance) enter() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.events++
}

func (i *instance) leave() {
	i.mu.Lock()
	i.events--
	over := i.dropped && i.events == 0
	i.mu.Unlock()
	if over {
		i.life.background(i.close)
	}
}

// drop ends the instance, or has its last event do so. It does not wait for the server.
func (i *instance) drop() {
	i.mu.Lock()
	i.dropped = true
	over := i.events == 0
	i.mu.Unlock()
	if over {
		i.life.background(i.close)
	}
}

// ensure returns where the instance is, and has it started there if need be. All events that come
// meanwhile wait for that, and fail with it.
func (i *instance) ensure(w *watch) (address, error) {
	i.mu.Lock()
	if i.started && i.at.epoch == i.life.epoch.Load() {
		defer i.mu.Unlock()
		return i.at, nil
	}
	s, alone := i.starting, false
	if s == nil {
		s = &starting{done: make(chan struct{})}
		i.starting = s
		alone = !i.life.background(func() { i.start(s) })
	}
	i.mu.Unlock()
	if alone { // a log phase, for which the life waits
		i.start(s)
	}
	select {
	case <-s.done: // which is bounded
		return s.at, s.err
	case <-w.over():
		return address{}, pdk.ErrClientGone
	}
}

func (i *instance) start(s *starting) {
	for range tries { // the connection may be as old as the process before
		s.err = i.life.talk(nil, func(c *conn) (_ func() error, err error) {
			s.at.epoch = c.epoch
			s.at.id, err = i.life.host.protocol.start(c, i.plugin, i.config)
			return nil, err
		})
		if !hungUp(s.err) {
			break
		}
		i.life.forgetIdle()
	}
	i.mu.Lock()
	i.starting = nil
	i.started, i.at = s.err == nil, s.at
	over := i.dropped && i.events == 0 // who wanted it has gone meanwhile
	i.mu.Unlock()
	close(s.done)
	if over {
		i.close()
	}
}

// forget makes the next event start the instance anew, unless another one has done so.
func (i *instance) forget(at address) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.at == at {
		i.started = false
	}
}

func (i *instance) close() {
	i.mu.Lock()
	there := i.started && i.at.epoch == i.life.epoch.Load()
	at := i.at
	i.started = false
	i.mu.Unlock()
	if !there {
		return
	}
	err := i.life.talk(nil, func(c *conn) (func() error, error) {
		if c.epoch != at.epoch {
			return nil, errForgotten
		}
		return nil, i.life.host.protocol.close(c, at.id)
	})
	if err != nil && i.life.log.IsDebug() {
		i.life.log.Debug("failed to close plugin instance", "plugin", i.plugin, "error", err) // the server has forgotten it, or goes itself
	}
}
