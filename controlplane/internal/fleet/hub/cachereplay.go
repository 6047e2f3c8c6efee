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
	head := h.nodes.HeadLocked()
	return nodelist.PurgeMark{Boot: boot, Lineage: head.Lineage, Generation: head.Generation, Last: h.purges.Last()}
}

// resumeMarkLocked sets the mark of a node that connects.
func (s *Session) resumeMarkLocked(hello *Hello) {
	n := s.node
	switch {
	case hello.Position.Lineage == "": // without a configuration, it has cached nothing
		n.Purged = s.hub.latestMarkLocked(hello.BootID)
	case n.Purged.Boot != hello.BootID || n.Purged.Lineage == "": // it may have served for any time
		n.Purged = nodelist.PurgeMark{Boot: hello.BootID, Lineage: hello.Position.Lineage, Generation: hello.Position.Generation}
		if s.hub.o.Stateless {
			n.Purged.Generation = s.hub.nodes.HeadLocked().Generation
		}
		if s.hub.purges.Last() != "" {
			n.Purged.Last = unknownPurge
		}
	}
}

// replayPurgesLocked continues the replay for all connected nodes.
func (h *Hub) replayPurgesLocked() {
	for s := range h.sessions {
		s.replayPurgesLocked()
	}
}

// replayPurgesLocked advances the node's mark, and queues the first purge that it has missed. It reports
// whether the node is behind, in which case it must not get a configuration. A replay touches only the
// node's memory, so that a slow Redis cannot delay one.
func (s *Session) replayPurgesLocked() (behind bool) {
	h, n := s.hub, s.node
	if s.endedLocked() || len(h.o.Caches) == 0 {
		return false
	}
	latest := h.latestMarkLocked(n.Purged.Boot)
	for !s.replaying && n.Purged != latest {
		missed, known := h.purges.After(n.Purged.Last)
		if !known || n.Purged.Lineage != latest.Lineage || n.Purged.Generation != latest.Generation {
			s.emptyCachesLocked(latest)
			break
		}
		first := missed[0]
		r := dispatch.Request{Target: first.Target, Name: first.Name, Arguments: first.Arguments, Purge: first.Purge}
		next := latest
		next.Last = r.Purge
		cache := h.cacheOf(&r)
		if cache == nil || s.purged[r.Purge] {
			delete(s.purged, r.Purge)
			s.node.RecordPurged(next)
			continue
		}
		s.replayLocked([]dispatch.Request{{Target: r.Target, Name: r.Name, Arguments: cache.MemoryOnly(r.Arguments)}}, func() {
			s.node.RecordPurged(next)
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
	s.replayLocked(all, func() { s.node.RecordPurged(latest) })
}

// replayLocked sends commands one after the other, and then calls done. If the node is busy, the next
// call of replayPurgesLocked starts over. Any other error means that the node lacks the plugin or the
// command.
func (s *Session) replayLocked(commands []dispatch.Request, done func()) {
	s.replaying = true
	s.queueCommandLocked(commands[0]).onReply = func(err error) {
		s.replaying = false
		switch {
		case s.endedLocked(), errors.Is(err, dispatch.ErrBusy):
		case len(commands) > 1:
			s.replayLocked(commands[1:], done)
		default:
			done()
			s.replayPurgesLocked()
			s.wake()
		}
	}
}

// recordPurgeLocked notes that the node has done a purge that is about to be logged.
func (s *Session) recordPurgeLocked(id string) {
	if s.purged == nil || len(s.purged) == purgelog.MaxEntries { // those that could not be logged are never removed
		s.purged = map[string]bool{}
	}
	s.purged[id] = true
}
