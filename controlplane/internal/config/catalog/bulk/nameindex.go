package bulk

import (
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
)

// nameIndex finds the declared entities of one kind by their unique values. There may be millions, so
// it stores values as collision-resistant hashes and IDs as binary UUIDs.
type nameIndex struct {
	positions map[model.Hash]uint32
	ids       []uuid.UUID
	// nonUUIDs holds the IDs that are not canonical UUIDs.
	nonUUIDs map[int]string
}

const (
	// flagTaken marks the values of an entity that has been processed.
	// flagReserved marks the ID of an entity that is about to be processed.
	flagTaken    = 1 << 31
	flagReserved = 1 << 30
	// noIndex is the document index of an entity that is not in the document. It is also the bit mask
	// that removes the flags.
	noIndex = flagReserved - 1
)

func newNameIndex(n int) *nameIndex {
	return &nameIndex{positions: make(map[model.Hash]uint32, min(2*n, 1<<18)), ids: make([]uuid.UUID, n)}
}

// id returns the ID of the entity at a position in the document, or "" if it has none.
func (n *nameIndex) id(i int) string {
	if id, ok := n.nonUUIDs[i]; ok {
		return id
	}
	if i >= len(n.ids) || n.ids[i] == (uuid.UUID{}) {
		return ""
	}
	return n.ids[i].String()
}

func (n *nameIndex) setID(i int, id string) {
	n.set("", id, i)
	if u, err := uuid.Parse(id); err == nil && u != (uuid.UUID{}) && u.String() == id {
		n.ids[i] = u
		return
	}
	if n.nonUUIDs == nil {
		n.nonUUIDs = map[int]string{}
	}
	n.nonUUIDs[i] = id
}

// set records a value by which references can find the entity at position i.
func (n *nameIndex) set(field, value string, i int) {
	n.positions[model.HashOf(field, value)] = uint32(i)
}

// find returns the ID of the entity with the given value.
func (n *nameIndex) find(field, value string) (id string, ok bool) {
	i, ok := n.positions[model.HashOf(field, value)]
	i &= noIndex
	if !ok || i == noIndex {
		return "", false
	}
	id = n.id(int(i))
	return id, id != ""
}

// findID returns the ID of the entity that the document knows by an ID.
func (n *nameIndex) findID(written string) (id string, ok bool) {
	if id, ok := n.find(aliasField, written); ok {
		return id, true
	}
	return written, n.hasID(written)
}

func (n *nameIndex) hasID(id string) bool {
	_, ok := n.positions[model.HashOf("", id)]
	return ok
}

// isProcessed reports whether an entity with the given ID was processed.
func (n *nameIndex) isProcessed(id string) bool {
	return n.positions[model.HashOf("", id)]&flagTaken != 0
}

// reserve claims an ID for an entity that has none. It returns false if the ID is in use.
func (n *nameIndex) reserve(id string) bool {
	h := model.HashOf("", id)
	if _, has := n.positions[h]; has {
		return false
	}
	n.positions[h] = noIndex | flagReserved
	return true
}

// markTaken records a unique value of a processed entity and reports whether it was already taken.
func (n *nameIndex) markTaken(field, value string) (duplicate bool) {
	h := model.HashOf(field, value)
	i, ok := n.positions[h]
	if !ok {
		i = noIndex
	}
	n.positions[h] = i | flagTaken
	return i&flagTaken != 0
}
