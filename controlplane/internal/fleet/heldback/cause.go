package heldback

import (
	"fmt"
	"regexp"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// A node may apply several revisions in one update, so it cannot tell which revision wrote an entity
// that it holds back (cannot build). Finder looks that up in the change log, once per report.

const (
	// maxCauses bounds Entity.Causes; the newest are kept.
	maxCauses = 64
	// maxLookback bounds the revisions that one lookup reads.
	maxLookback = 512
	// maxLookups bounds the number of change log lookups that lookupCache keeps.
	maxLookups = 64
)

// Transition describes a node's move from one position to another. It is used to find the revisions
// that caused the node to hold back entities.
type Transition struct {
	From, To store.Position
	// HeldBefore lists the entities that the node held back before the move.
	HeldBefore *List
	// Streamed is set if the update was sent to the node in the current session.
	Streamed bool
	// Rollout is set if the new position is a rollout's staged configuration.
	// EntersRollout is set if the node moves from the stable to the staged configuration.
	// LeavesRollout is set for the opposite move.
	Rollout                      *snapshot.Overlay
	EntersRollout, LeavesRollout bool
}

// Finder completes what nodes report. It is safe for concurrent use.
type Finder struct {
	Store store.Store
	// Skew may be nil if nodes lack nothing.
	Skew   *skew.Checker
	Logger hclog.Logger

	lookups lookupCache
}

// Complete adds the entities that the node does not support, and the causes of all. It reads the store.
func (f *Finder) Complete(held *List, lacks skew.Lacks, t *Transition) *List {
	if listed := held.Listed(); held.Unlisted() > 0 && len(listed) > 0 {
		held.UnlistedUpTo = min(listed[len(listed)-1].Revision, t.To.Revision) // nodes list the newest first
	}

	held = f.addUnsupported(held, lacks, t)
	if !store.SameHistory(t.From, t.To) {
		t.HeldBefore = nil
	}

	before := t.HeldBefore.byKey()
	var followed, surfaced []*Entity
	for i := range held.Listed() {
		e := &held.Entities[i]
		e.Revision = min(e.Revision, t.To.Revision)
		if before[e.key()] == nil && t.HeldBefore.MayOmit(e.Revision) {
			surfaced = append(surfaced, e)
		} else {
			followed = append(followed, e)
		}
	}

	f.findCauses(followed, before, t)
	// An entity that the previous list omitted may be from any revision, as if the node had just connected.
	f.findCauses(surfaced, nil, &Transition{To: t.To, Rollout: t.Rollout})
	return held
}

// findCauses fills in, for each held-back entity, the revisions that caused it.
func (f *Finder) findCauses(held []*Entity, before map[snapshot.Key]*Entity, t *Transition) {
	// exact means that the node's previous position is known. Otherwise the node connected with this
	// position or received it as its first, and may have been holding entities back since any revision.
	exact := t.Streamed && store.SameHistory(t.From, t.To) && t.From.Revision <= t.To.Revision
	after := t.To.Revision - min(t.To.Revision, maxLookback)
	if exact {
		after = max(after, t.From.Revision)
	}

	var keys []snapshot.Key
	for _, e := range held {
		if e.Revision > after || t.LeavesRollout {
			keys = append(keys, e.key())
		}
	}
	log := f.lookups.findEntityWrites(f.Store, after, t.To, keys)

	for _, e := range held {
		old := before[e.key()]
		written := log.written[e.key()]
		related := log.related[e.key()]
		if old != nil {
			e.Causes = old.Causes
			e.Written = old.Written
			e.Rollout = old.Rollout
		}

		staged := t.Rollout != nil && t.Rollout.Bodies[e.key()] != nil
		beganWithRollout := t.EntersRollout && old == nil && len(written) == 0 && e.Revision == t.To.Revision
		byRollout := staged || beganWithRollout
		if byRollout {
			e.Rollout = t.Rollout.ID
		}

		fresh := exact && e.Revision > after
		writeMayBeMissing := !log.complete && len(written) == 0
		if fresh && (byRollout || writeMayBeMissing) { // the change log cannot identify the cause
			e.addCauses(revisionsBetween(after, e.Revision), false)
		} else if fresh && len(written) == 0 {
			e.addCauses(related, false)
		}
		if !exact {
			written = written[max(0, len(written)-1):] // blame only the latest write; earlier versions may have been valid
		}
		e.addCauses(written, staged || len(written) > 0)
	}
}

func (e *Entity) addCauses(revisions []uint64, written bool) {
	all := slices.Concat(e.Causes, revisions)
	slices.Sort(all)
	all = slices.Compact(all)
	e.Causes = slices.Clone(all[max(0, len(all)-maxCauses):])
	e.Written = e.Written || written
}

func revisionsBetween(after, upTo uint64) (out []uint64) {
	for ; upTo > after && len(out) < maxCauses; upTo-- {
		out = append(out, upTo)
	}
	return out
}

// entityWrites holds the result of a change log lookup: for each entity, a list of revisions in
// ascending order.
type entityWrites struct {
	// written lists the revisions that wrote the entity itself.
	// related lists the revisions that wrote an entity that it references.
	written, related map[snapshot.Key][]uint64
	// complete is false when the change log lacks some of the revisions.
	complete bool
}

// lookupCache caches change log lookups, because many nodes report the same entities.
type lookupCache struct {
	mu      sync.Mutex
	results map[string]entityWrites
}

// findEntityWrites returns the revisions in (after, to] that wrote the given entities or their references.
func (c *lookupCache) findEntityWrites(st store.Store, after uint64, to store.Position, keys []snapshot.Key) entityWrites {
	if len(keys) == 0 || after == to.Revision {
		return entityWrites{complete: true}
	}
	id := fmt.Sprintf("%d %v %q", after, to, keys)
	c.mu.Lock()
	defer c.mu.Unlock()
	if w, found := c.results[id]; found {
		return w
	}
	w := entityWrites{written: map[snapshot.Key][]uint64{}, related: map[snapshot.Key][]uint64{}}
	_ = st.ViewCached(func(tx store.Tx) error { return w.read(tx, after, to, keys) }) // an error leaves w incomplete
	if c.results == nil || len(c.results) == maxLookups {
		c.results = map[string]entityWrites{}
	}
	c.results[id] = w
	return w
}

// anyVault is a placeholder ID that matches every vault. Vault references use the vault's prefix, so
// they do not contain its ID.
const anyVault = "vault://"

// referencePattern matches references in an entity body: UUIDs and vault references.
var referencePattern = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|` + anyVault)

func (w *entityWrites) read(tx store.Tx, after uint64, to store.Position, keys []snapshot.Key) error {
	if head := tx.Position(); !store.SameHistory(head, to) || head.Revision < to.Revision {
		return nil
	}

	referrers := map[string][]snapshot.Key{}
	for _, key := range keys {
		w.written[key] = nil
		body, _ := tx.Get(key.Kind, key.ID) // the entity may exist only in a rollout, or may have been deleted since
		for _, id := range referencePattern.FindAll(body, -1) {
			referrers[string(id)] = append(referrers[string(id)], key)
		}
	}

	return tx.ChangeSets(after, func(set *store.ChangeSet) bool {
		for i := range set.Changes {
			key := snapshot.Key{Kind: set.Changes[i].Kind, ID: set.Changes[i].ID}
			if list, wanted := w.written[key]; wanted {
				w.written[key] = append(list, set.To.Revision)
			}
			if key.Kind == "vaults" {
				key.ID = anyVault
			}
			for _, referrer := range referrers[key.ID] {
				w.related[referrer] = append(w.related[referrer], set.To.Revision)
			}
		}

		w.complete = set.To.Revision == to.Revision && !set.Omitted
		return set.To.Revision < to.Revision
	})
}
