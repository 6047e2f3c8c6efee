package usage

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
)

// ErrUnknownReset means that the control plane does not have the reset from which a node continues.
var ErrUnknownReset = errors.New("unknown quota reset")

// Fetch returns the next resets after the one with the given ID, as IDs by consumer. Later IDs are greater.
type Fetch func(ctx context.Context, after string) (map[string]string, error)

// Resets is the node's copy of each consumer's last quota reset. It is safe for concurrent use.
type Resets struct {
	path string
	log  hclog.Logger

	syncing sync.Mutex
	unsaved bool
	state   atomic.Pointer[resetState] // copy-on-write
}

type resetState struct {
	Newest     string
	ByConsumer map[string]string
}

// OpenResets loads the file, if there is one.
func OpenResets(path string, log hclog.Logger) *Resets {
	r := &Resets{path: path, log: log}
	s := new(resetState)
	if err := readFile(path, s); err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("quota resets are unknown until the control plane sends them", "path", path, "error", err)
	}
	r.state.Store(s)
	return r
}

// Last returns the ID of a consumer's last reset, or "".
func (r *Resets) Last(consumer string) string { return r.state.Load().ByConsumer[consumer] }

// All returns the last reset of each consumer. The caller must not modify the map. r may be nil.
func (r *Resets) All() map[string]string {
	if r == nil {
		return nil
	}
	return r.state.Load().ByConsumer
}

// Adopt adds those of a peer's resets that are newer than this node's. r may be nil.
func (r *Resets) Adopt(ctx context.Context, all map[string]string) {
	if r == nil || len(all) == 0 {
		return
	}
	_ = r.Sync(ctx, func(_ context.Context, after string) (map[string]string, error) { // Sync fails only if this function does
		page := maps.Clone(all)
		maps.DeleteFunc(page, func(_, reset string) bool { return reset <= after })
		return page, nil
	})
}

// Sync fetches the new resets. It replaces all if the control plane has another history, as after a restore.
func (r *Resets) Sync(ctx context.Context, fetch Fetch) error {
	r.syncing.Lock()
	defer r.syncing.Unlock()

	old := r.state.Load()
	next, err := old.advance(ctx, fetch)
	if errors.Is(err, ErrUnknownReset) {
		next, err = new(resetState).advance(ctx, fetch)
	}
	if err != nil {
		return err
	}
	if next == old && !r.unsaved {
		return nil
	}

	r.state.Store(next)
	err = new(fileWriter).write(r.path, next)
	if err != nil && !r.unsaved {
		r.log.Warn("after a restart, quota resets would be unknown until the control plane sends them", "error", err)
	}
	r.unsaved = err != nil
	return nil
}

// advance returns the state with all later resets, which is s itself if there are none.
func (s *resetState) advance(ctx context.Context, fetch Fetch) (*resetState, error) {
	next := s
	for {
		page, err := fetch(ctx, next.Newest)
		if err != nil || len(page) == 0 {
			return next, err
		}
		if next == s {
			next = &resetState{ByConsumer: map[string]string{}}
			maps.Copy(next.ByConsumer, s.ByConsumer)
		}
		for consumer, reset := range page {
			next.ByConsumer[consumer] = reset
			next.Newest = max(next.Newest, reset)
		}
	}
}
