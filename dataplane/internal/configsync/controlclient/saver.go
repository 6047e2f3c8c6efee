package controlclient

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/diskcache"
)

// maxUnsavedUpdates limits the updates queued for the disk; further ones are merged.
const maxUnsavedUpdates = 64

// saver writes the served configuration to the disk cache in the background. It writes a full snapshot
// when the log has grown too large, or when an update does not follow the revision on disk.
type saver struct {
	cache *diskcache.Cache
	log   hclog.Logger
	// snapshot returns the whole served configuration.
	snapshot func() (pendingSave, []config.Change)

	mu     sync.Mutex
	queue  []pendingSave
	saved  func(config.Position) // the session's callback, or nil
	last   config.Position       // the latest position on disk
	signal chan struct{}

	savedSequence atomic.Uint64 // the latest sequence on disk

	// tried is the sequence number of the last update whose save has finished, successfully or not.
	// progress is signalled after tried changes.
	tried    atomic.Uint64
	progress chan struct{}
	// awaited is the sequence number of the last update that revokes access.
	awaited atomic.Uint64
	// overdue is the sequence number of the last update for which awaitSaved timed out. Only the session
	// uses it.
	overdue uint64

	// The remaining fields are used only by the run goroutine.
	broken      bool
	nextAttempt time.Time // no retry or file check before this time
	// written is the latest position that is not yet fsynced, or zero.
	// synced is the time of the last fsync.
	written config.Position
	synced  time.Time
}

// pendingSave is an update to be saved, with its sequence number.
type pendingSave struct {
	config.Update

	sequence uint64
}

// saveRetryInterval is the time between retries of a failed write.
const saveRetryInterval = 15 * time.Second

// syncInterval is the minimum time between fsyncs during continuous changes. Written data survives a
// process crash even without one.
const syncInterval = time.Second

func newSaver(cache *diskcache.Cache, log hclog.Logger, snapshot func() (pendingSave, []config.Change)) *saver {
	s := &saver{cache: cache, log: log, snapshot: snapshot, signal: make(chan struct{}, 1), progress: make(chan struct{}, 1)}
	if cache != nil {
		cache.PaceWhile(s.canWait)
	}
	return s
}

// canWait reports whether no revocation waits for the disk.
func (s *saver) canWait() bool { return s.awaited.Load() <= s.tried.Load() }

// onSaved registers fn to be called with each position that reaches the disk, starting at once with the
// latest. nil removes the callback. fn must not block.
func (s *saver) onSaved(fn func(config.Position)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saved = fn
	if fn != nil && !s.last.IsZero() {
		fn(s.last) // under the lock, so that a newer position cannot be reported first
	}
}

// setPersisted records the position that is on disk.
func (s *saver) setPersisted(p config.Position) {
	s.mu.Lock()
	s.last = p
	s.mu.Unlock()
}

// add queues a served update for saving. It does not block.
func (s *saver) add(u pendingSave) {
	if s.cache == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if u.Full {
		s.queue = nil
	}

	if n := len(s.queue); n >= maxUnsavedUpdates && !u.Full {
		// The disk is slow: merge the update into the last queued one.
		last := &s.queue[n-1]
		last.Changes = append(slices.Clip(last.Changes), u.Changes...)
		last.To = u.To
		last.sequence = u.sequence
		if last.Full {
			last.Changes = mergeChanges(last.Changes)
		}
	} else {
		s.queue = append(s.queue, u)
	}

	select {
	case s.signal <- struct{}{}:
	default:
	}
}

// maxSaveWait bounds how long a slow disk delays an ack.
const maxSaveWait = time.Second

// awaitSaved waits until a queued update would survive a process crash. After a timeout, it does not wait
// again until the disk has caught up.
func (s *saver) awaitSaved(ctx context.Context, sequence uint64) {
	s.awaited.Store(sequence)
	if s.cache == nil || s.tried.Load() < s.overdue {
		return
	}
	timer := time.NewTimer(maxSaveWait)
	defer timer.Stop()
	for s.tried.Load() < sequence {
		select {
		case <-s.progress:
		case <-ctx.Done():
			return
		case <-timer.C:
			s.overdue = sequence
			return
		}
	}
}

// mergeChanges collapses a full configuration and the changes after it into one full configuration.
func mergeChanges(changes []config.Change) []config.Change {
	at := make(map[key]config.Change, len(changes))
	for _, c := range changes {
		if c.Op == config.Delete {
			delete(at, key{c.Kind, c.ID})
		} else {
			at[key{c.Kind, c.ID}] = c
		}
	}
	return slices.Collect(maps.Values(at))
}

// run saves updates until ctx is done and the queue is empty.
func (s *saver) run(ctx context.Context, c *Client) {
	retry := time.NewTicker(time.Second)
	defer retry.Stop()
	timer := time.NewTimer(0)
	defer timer.Stop()

	for {
		s.mu.Lock()
		var u pendingSave
		waiting := len(s.queue) > 0
		if waiting {
			u = s.queue[0]
			s.queue = slices.Delete(s.queue, 0, 1) // also drops the reference
		}
		s.mu.Unlock()

		if waiting {
			s.save(u, c)
			s.tried.Store(u.sequence)
			select {
			case s.progress <- struct{}{}:
			default:
			}
			if time.Since(s.synced) >= syncInterval {
				s.sync(c)
			}
			continue
		}

		var due <-chan time.Time
		if !s.written.IsZero() {
			timer.Reset(time.Until(s.synced.Add(syncInterval)))
			due = timer.C
		}
		select {
		case <-s.signal:
		case <-due:
			s.sync(c)
		case <-retry.C:
			now := time.Now()
			if now.Before(s.nextAttempt) {
				continue
			}
			if s.broken || s.filesMissing(now) {
				s.saveAgain(c)
				s.sync(c)
			}
		case <-ctx.Done():
			if s.broken {
				s.saveAgain(c)
			}
			s.sync(c)
			return
		}
	}
}

// saveAgain writes a full snapshot, because the disk may have been repaired.
func (s *saver) saveAgain(c *Client) {
	if s.broken {
		s.nextAttempt = time.Time{}
	}
	u, changes := s.snapshot()
	u.Full = true
	u.Changes = changes
	s.save(u, c)
}

// filesMissing reports whether the cache files were deleted, and schedules the next check.
func (s *saver) filesMissing(now time.Time) bool {
	s.nextAttempt = now.Add(saveRetryInterval)
	if s.cache == nil || s.cache.FilesExist() {
		return false
	}
	s.log.Warn("disk cache files are missing; rewriting them")
	return true
}

// notifyPersisted reports a persisted position to the current session, if any.
func (s *saver) notifyPersisted(p config.Position) {
	s.mu.Lock()
	saved := s.saved
	s.mu.Unlock()
	if saved != nil {
		saved(p)
	}
}

func (s *saver) save(u pendingSave, c *Client) {
	if u.sequence <= s.savedSequence.Load() && !u.Full {
		// A full snapshot written in the meantime already contains the update.
		if u.sequence == s.savedSequence.Load() {
			s.written = u.To
		}
		return
	}
	if s.broken && time.Now().Before(s.nextAttempt) {
		return // the retry writes a full snapshot
	}

	sequence := u.sequence
	err := s.cache.Save(u.Update, func() (config.Position, []config.Change) {
		now, changes := s.snapshot()
		sequence = now.sequence
		return now.To, changes
	})
	if err != nil {
		s.recordFailure(err, c)
		return
	}

	if u.Full && len(u.Changes) >= trimMinEntities {
		c.scheduleTrim()
	}

	if s.cache.Position() == u.To {
		sequence = u.sequence // the disk is at u, whether or not Save wrote a full snapshot
	}
	s.savedSequence.Store(sequence)
	if sequence == u.sequence {
		s.written = u.To
	} else {
		s.setPersisted(s.cache.Position()) // Save wrote a newer snapshot, which is reported when its own update is dequeued
	}
}

func (s *saver) recordFailure(err error, c *Client) {
	if !s.broken {
		s.log.Error("failed to save the configuration to disk: a restart without the control plane would serve an older one", "error", err)
	}
	s.broken = true
	s.nextAttempt = time.Now().Add(saveRetryInterval)
	s.written = config.Position{}
	c.updateStatus(func(f *Status) { f.CacheError = err.Error() })
}

// sync fsyncs the written updates and reports their position to the session.
func (s *saver) sync(c *Client) {
	p := s.written
	if p.IsZero() {
		return
	}
	s.written = config.Position{}
	s.synced = time.Now()
	if err := s.cache.Sync(); err != nil {
		s.recordFailure(err, c)
		return
	}
	s.setPersisted(p)
	if s.broken {
		s.log.Info("disk cache writes have recovered", "revision", p.Revision)
	}
	s.broken = false
	c.updateStatus(func(f *Status) { f.CacheError = "" })
	s.notifyPersisted(p)
}
