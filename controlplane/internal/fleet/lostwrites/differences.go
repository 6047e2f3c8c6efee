package lostwrites

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	// maxPerGroup bounds the differences of one kind and effect, so that sessions cannot displace keys.
	maxPerGroup = 1000
	// maxServedBytes bounds the bodies that are kept of a node's entities.
	maxServedBytes = 16 << 20
)

var errTruncated = errors.New("too many entities differ")

// Effect is what the loss of a write did to an entity.
type Effect int

// Effects, the most dangerous first.
const (
	// Returned means that only the store has the entity.
	Returned Effect = iota
	// Reverted means that the store has another version than the nodes.
	Reverted
	// Missing means that only the nodes have the entity.
	Missing
)

// Write is a lost write.
type Write struct {
	Effect   Effect
	Kind, ID string
	// Entity is the store's version, or else the nodes'. It has secrets, and must not be changed.
	Entity schema.Object
	// Fields are the top-level fields that differ in a Reverted entity.
	Fields []string
}

type group struct {
	kind   string
	effect Effect
}

type difference struct {
	key
	effect Effect
	// served is the nodes' version, or nil.
	served schema.Object
	// storedID is id, or that of an entity that was created later with the same content.
	storedID string
}

// differences is the result of one comparison.
type differences struct {
	list      []*difference
	counts    map[group]int
	size      int
	truncated bool
	// missing has the Missing entities by digest. followed is the last revision that was searched for them.
	missing  map[[sha256.Size]byte]*difference
	followed uint64
}

func newDifferences(since uint64) *differences {
	return &differences{counts: map[group]int{}, missing: map[[sha256.Size]byte]*difference{}, followed: since}
}

// add records a difference. It returns nil if there are too many.
func (d *differences) add(k key, effect Effect) *difference {
	g := group{k.kind, effect}
	if d.counts[g] == maxPerGroup {
		d.truncated = true
		return nil
	}
	d.counts[g]++
	added := &difference{key: k, effect: effect, storedID: k.id}
	d.list = append(d.list, added)
	return added
}

func (d *differences) addServed(e servedEntity, isStored bool) {
	size := len(e.Kind) + len(e.ID) + len(e.Body)
	served, err := schema.DecodeObject(e.Body)
	if err != nil || d.size+size > maxServedBytes {
		d.truncated = true
		return
	}
	effect := Missing
	if isStored {
		effect = Reverted
	}
	added := d.add(key{e.Kind, e.ID}, effect)
	if added == nil {
		return
	}
	added.served = served
	d.size += size
	if effect == Missing {
		d.missing[digest(e.Kind, served)] = added
	}
}

// addReturned adds the entities that only the store has. It keeps the oldest, because the newest may
// have been created after the loss.
func (d *differences) addReturned(tx store.Tx, keys []key) error {
	created := make(map[key]float64, len(keys))
	for _, k := range keys {
		o, err := readEntity(tx, k)
		if err != nil {
			return err
		}
		created[k] = createdAt(o)
	}
	slices.SortFunc(keys, func(a, b key) int { return cmp.Compare(created[a], created[b]) })
	for _, k := range keys {
		d.add(k, Returned)
	}
	return nil
}

// remaining returns the differences that the store still has. An error means that there may be more.
func (d *differences) remaining(tx store.Tx) ([]Write, error) {
	d.findRecreated(tx)
	var writes []Write
	for _, diff := range d.list {
		stored, err := readEntity(tx, key{diff.kind, diff.storedID})
		if err != nil {
			return nil, err
		}
		switch {
		case stored == nil && diff.effect == Missing:
			writes = append(writes, Write{Effect: Missing, Kind: diff.kind, ID: diff.id, Entity: diff.served})
		case stored == nil: // deleted after the loss
		case diff.effect == Returned:
			writes = append(writes, Write{Effect: Returned, Kind: diff.kind, ID: diff.id, Entity: stored})
		default:
			if fields := differingFields(stored, diff.served); len(fields) > 0 {
				writes = append(writes, Write{Effect: Reverted, Kind: diff.kind, ID: diff.storedID, Entity: stored, Fields: fields})
			}
		}
	}
	slices.SortFunc(writes, func(a, b Write) int {
		return cmp.Or(cmp.Compare(a.Effect, b.Effect), cmp.Compare(createdAt(a.Entity), createdAt(b.Entity)), cmp.Compare(a.ID, b.ID))
	})
	if d.truncated {
		return writes, errTruncated
	}
	return writes, nil
}

// findRecreated searches the new revisions for missing entities, which a repeated POST gives another ID.
func (d *differences) findRecreated(tx store.Tx) {
	_ = tx.ChangeSets(d.followed, func(set *store.ChangeSet) bool { // after an error, they stay listed
		for _, c := range set.Changes {
			if c.Op == store.Delete || d.counts[group{c.Kind, Missing}] == 0 {
				continue
			}
			o, _ := schema.DecodeObject(c.Body) // nil matches nothing
			if diff := d.missing[digest(c.Kind, o)]; diff != nil {
				diff.storedID = strings.Clone(c.ID)
			}
		}
		return true
	})
	d.followed = tx.Position().Revision
}
