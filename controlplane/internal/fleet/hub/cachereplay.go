package hub

import (
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/dispatch"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/purgelog"
)

// unknownPurge is a nodelist.PurgeMark.Last that no log contains.
const unknownPurge = "unknown"

// latestMarkLocked returns the mark of a process that has missed nothing.
func (h *Hub) latestMarkLocked(boot string) nodelist.PurgeMark {
	return nodelist.PurgeMark{Boot: boot, Lineage: h.head.Lineage, Generation: h.head.Generation, Last: h.purges.Last()}
}

// resumeMarkLocked sets the mark of a node that connects, given the one that it is listed with.
func (s *Session) resumeMarkLocked(hello *Hello, listed nodelist.PurgeMark) {
	h := s.hub
	switch {
	case hello.Position.Lineage == "": // without a configuration, it has cached nothing
		s.setMarkLocked(h.latestMarkLocked(hello.BootID))
	case listed.Boot != hello.BootID || listed.Lineage == "": // it may have served for any time
		mark := nodelist.PurgeMark{Boot: hello.BootID, Lineage: hello.Position.Lineage, Generation: hello.Position.Generation}
		if h.o.Stateless {
			mark.Generation = h.head.Generation
		}
		if h.purges.Last() != "" {
			mark.Last = unknownPurge
		}
		s.setMarkLocked(mark)
	default:
		s.purgeMark = listed
	}
}

func (s *Session) setMarkLocked(mark nodelist.PurgeMark) {
	s.purgeMark = mark
	s.conn.RecordPurged(mark)
}

// replayPurgesLocked continues the replay for all connected nodes.
func (h *Hub) replayPurgesLocked() {
	for _, s := range h.sessions {
		s.replayPurgesLocked()
	}
}

// replayPurgesLocked advances the node's mark, and queues the first purge that it has missed. It reports
// whether the node is behind, in which case it must not get a configuration. A replay touches only the
// node's memory, so that a slow Redis cannot delay one.
func (s *Session) replayPurgesLocked() (behind bool) {
	h := s.hub
	if s.endedLocked() || len(h.o.Caches) == 0 {
		return false
	}

	latest := h.latestMarkLocked(s.purgeMark.Boot)
	for !s.replaying && s.purgeMark != latest {
		missed, known := h.purges.After(s.purgeMark.Last)
		if !known || s.purgeMark.Lineage != latest.Lineage || s.purgeMark.Generation != latest.Generation {
			s.emptyCachesLocked(latest)
			break
		}

		first := missed[0]
		r := dispatch.Request{Target: first.Target, Name: first.Name, Arguments: first.Arguments, Purge: first.ID}
		next := latest
		next.Last = r.Purge
		cache := h.cacheOf(&r)
		if cache == nil || s.purged[r.Purge] {
			delete(s.purged, r.Purge)
			s.setMarkLocked(next)
			continue
		}

		s.replayLocked([]dispatch.Request{{Target: r.Target, Name: r.Name, Arguments: cache.MemoryOnly(r.Arguments)}}, func() {
			s.setMarkLocked(next)
			if cache.Shared { // the node may have stored a response there that was in flight during the purge
				s.queueCommandLocked(r)
			}
		})
	}
	return s.replaying
}

// emptyCachesLocked is the replay for a node that may have missed any purge.
func (s *Session) emptyCachesLocked(latest nodelist.PurgeMark) {
	var all []dispatch.Request
	for _, c := range s.hub.o.Caches {
		all = append(all, dispatch.Request{Target: c.Plugin, Name: c.Purges[0], Arguments: c.MemoryOnly(nil)})
	}
	s.replayLocked(all, func() { s.setMarkLocked(latest) })
}

// replayLocked sends commands one after the other, and then calls done. If the node is busy, the next
// call of replayPurgesLocked starts over. Any other error means that the node lacks the plugin or the
// command.
func (s *Session) replayLocked(commands []dispatch.Request, done func()) {
	s.replaying = true
	s.reportLocked()
	s.queueCommandLocked(commands[0]).onReply = func(err error) {
		s.replaying = false
		switch {
		case s.endedLocked(), errors.Is(err, dispatch.ErrBusy):
			// Stop without advancing the mark.
		case len(commands) > 1:
			s.replayLocked(commands[1:], done)
		default:
			done()
			s.replayPurgesLocked()
			s.wake()
		}
		s.reportLocked() // only now, so that the node is not listed as up to date between two commands
	}
}

// recordPurgeLocked notes that the node has done a purge that is about to be logged.
func (s *Session) recordPurgeLocked(id string) {
	if s.purged == nil || len(s.purged) == purgelog.MaxEntries { // those that could not be logged are never removed
		s.purged = map[string]bool{}
	}
	s.purged[id] = true
}
