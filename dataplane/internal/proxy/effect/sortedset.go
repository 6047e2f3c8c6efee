package effect

import (
	"iter"
	"slices"
	"strings"
)

// key is a tuple in lexicographic order.
type key [3]string

func compareKeys(a, b key) int { return slices.CompareFunc(a[:], b[:], strings.Compare) }

// maxBlock is the number of keys at which a block splits.
const maxBlock = 128

// sortedSet is a B+ tree of two levels. No block is empty. The zero value is an empty set.
type sortedSet struct{ blocks [][]key }

// find returns the position of k, or that for inserting it.
func (s *sortedSet) find(k key) (block, at int, found bool) {
	if len(s.blocks) == 0 {
		return 0, 0, false
	}

	allButLast := s.blocks[:len(s.blocks)-1]
	block, _ = slices.BinarySearchFunc(allButLast, k, func(b []key, k key) int { return compareKeys(b[len(b)-1], k) })
	at, found = slices.BinarySearchFunc(s.blocks[block], k, compareKeys)
	return block, at, found
}

func (s *sortedSet) add(k key) {
	block, at, found := s.find(k)
	if found {
		return
	}
	if len(s.blocks) == 0 {
		s.blocks = append(s.blocks, nil)
	}

	keys := slices.Insert(s.blocks[block], at, k)
	s.blocks[block] = keys
	if len(keys) == maxBlock {
		s.blocks = slices.Replace(s.blocks, block, block+1, slices.Clone(keys[:maxBlock/2]), slices.Clone(keys[maxBlock/2:]))
	}
}

func (s *sortedSet) remove(k key) {
	block, at, found := s.find(k)
	if !found {
		return
	}

	s.blocks[block] = slices.Delete(s.blocks[block], at, at+1)
	if len(s.blocks[block]) == 0 {
		s.blocks = slices.Delete(s.blocks, block, block+1)
	}
}

// startingWith yields, in order, the keys that start with the given parts. The last part is a prefix.
func (s *sortedSet) startingWith(parts ...string) iter.Seq[key] {
	return func(yield func(key) bool) {
		var start key
		last := copy(start[:], parts) - 1
		block, at, _ := s.find(start)

		for _, keys := range s.blocks[block:] {
			for _, k := range keys[at:] {
				inRange := slices.Equal(k[:last], parts[:last]) && strings.HasPrefix(k[last], parts[last])
				if !inRange || !yield(k) {
					return
				}
			}
			at = 0
		}
	}
}
