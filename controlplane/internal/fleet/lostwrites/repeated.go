package lostwrites

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Write is a lost write.
type Write struct {
	Effect   Effect
	Kind, ID string
	// Entity is the store's version, or else the lost one. It has secrets.
	Entity schema.Object
	// Fields are the top-level fields that differ in a Reverted entity.
	Fields []string
}

// prune removes the writes that were repeated, and returns the others. changed reports whether List has changed.
func (l *loss) prune(tx store.Tx) (writes []Write, changed bool, err error) {
	before := len(l.List)
	l.removeRecreated(tx)
	var left []difference
	for _, d := range l.List {
		w, err := d.check(tx)
		if err != nil {
			return nil, false, err
		}
		if w == nil {
			continue
		}
		changed = changed || len(w.Fields) != len(d.Fields)
		d.Effect = w.Effect
		d.Fields = w.Fields
		left = append(left, d)
		writes = append(writes, *w)
	}
	l.List = left
	slices.SortFunc(writes, func(a, b Write) int {
		return cmp.Or(cmp.Compare(a.Effect, b.Effect), cmp.Compare(createdAt(a.Entity), createdAt(b.Entity)), cmp.Compare(a.ID, b.ID))
	})
	return writes, changed || len(left) != before, nil
}

// check returns the write that the store still lacks, or nil.
func (d *difference) check(tx store.Tx) (*Write, error) {
	stored, err := readEntity(tx, key{d.Kind, d.ID})
	if err != nil {
		return nil, err
	}
	if stored == nil && d.Effect != Missing { // deleted after the loss
		return nil, nil
	}
	if d.Effect == Returned {
		return &Write{Effect: Returned, Kind: d.Kind, ID: d.ID, Entity: stored}, nil
	}
	lost, err := schema.DecodeObject(slices.Clone(d.Body))
	if err != nil {
		return nil, err
	}
	if stored == nil {
		if at, expires := schema.Expiry(lost); expires && at.Before(time.Now()) {
			return nil, nil
		}
		return &Write{Effect: Missing, Kind: d.Kind, ID: d.ID, Entity: lost}, nil
	}
	fields := differingFields(stored, lost)
	if d.Fields != nil { // later writes have changed the others
		fields = slices.DeleteFunc(fields, func(name string) bool { return !slices.Contains(d.Fields, name) })
	}
	if len(fields) == 0 {
		return nil, nil
	}
	return &Write{Effect: Reverted, Kind: d.Kind, ID: d.ID, Entity: stored, Fields: fields}, nil
}

// removeRecreated removes the missing entities that were created again. A repeated POST gives one another ID,
// which the entities that referred to it then need too.
func (l *loss) removeRecreated(tx store.Tx) {
	written := l.searchLog(tx)
	for len(written) > 0 {
		var renamed []string
		l.List = slices.DeleteFunc(l.List, func(d difference) bool {
			if d.Effect != Missing {
				return false
			}
			id, found := written[digest(d.Kind, d.Body)]
			if found {
				renamed = append(renamed, `id":"`+d.ID+`"`, `id":"`+id+`"`)
			}
			return found
		})
		if len(renamed) == 0 {
			return
		}
		references := strings.NewReplacer(renamed...)
		for i := range l.List {
			if d := &l.List[i]; d.Body != nil {
				d.Body = []byte(references.Replace(string(d.Body)))
			}
		}
	}
}

// searchLog returns the IDs, by digest, of the entities written since the last search whose kind has missing ones.
func (l *loss) searchLog(tx store.Tx) map[[sha256.Size]byte]string {
	kinds := map[string]bool{}
	for _, d := range l.List {
		kinds[d.Kind] = kinds[d.Kind] || d.Effect == Missing
	}
	written := map[[sha256.Size]byte]string{}
	_ = tx.ChangeSets(l.Searched, func(set *store.ChangeSet) bool { // after an error, they stay listed
		for _, c := range set.Changes {
			if c.Op == store.Put && kinds[c.Kind] {
				written[digest(c.Kind, c.Body)] = strings.Clone(c.ID)
			}
		}
		return true
	})
	l.Searched = tx.Position().Revision
	return written
}
