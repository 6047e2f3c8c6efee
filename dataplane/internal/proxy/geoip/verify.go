package geoip

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/oschwald/maxminddb-golang/v2"
	"github.com/oschwald/maxminddb-golang/v2/mmdbdata"
)

const (
	// The data section lies between a separator, which follows the search tree, and the marker of the metadata.
	separatorSize  = 16
	metadataMarker = "\xab\xcd\xefMaxMind.com"

	// notARecord is part of the error of Reader.Verify for a top-level value that is not a record. By then it
	// has verified the metadata and the search tree.
	notARecord = "that the search tree does not point to"
)

// verify checks the structure of a whole file.
//
// Reader.Verify demands that each top-level value of the data section is a record, as in MaxMind's files. The
// format does not, and Python's mmdb_writer also stores each key and member there. Such a file is sound
// if it uses every node and every value: an unused one is the trace of a garbled link.
func verify(reader *maxminddb.Reader, content []byte) error {
	err := reader.Verify()
	sharesValues := err != nil && strings.Contains(err.Error(), notARecord)
	if err != nil && !sharesValues {
		return err
	}

	treeSize := reader.Metadata.NodeCount * reader.Metadata.RecordSize / 4
	data := content[treeSize+separatorSize : bytes.LastIndex(content, []byte(metadataMarker))]
	tree := content[:treeSize]
	linked, err := linkedNodes(tree, reader.Metadata.NodeCount, uint(len(data)))
	if err != nil || !sharesValues {
		return err
	}

	if i := slices.Index(linked, false); i >= 0 {
		return fmt.Errorf("no link leads to node %d", i)
	}
	return verifyValues(reader, tree, data)
}

// linkedNodes returns whether each node of the search tree is its root or the target of a link. Unlike Reader.Verify,
// it also checks the nodes that no lookup reaches, because garbage can cut off the nodes that it has overwritten.
func linkedNodes(tree []byte, count, dataSize uint) ([]bool, error) {
	linked := make([]bool, count)
	linked[0] = true
	for link := range links(tree, count) {
		if link >= count+separatorSize+dataSize {
			return nil, errors.New("the search tree has a link past the end of the data")
		}
		if link < count {
			linked[link] = true
		}
	}
	return linked, nil
}

// links yields the links of a tree's nodes. One below count leads to a node, and one above it to a record.
func links(tree []byte, count uint) iter.Seq[uint] {
	return func(yield func(uint) bool) {
		for node := range slices.Chunk(tree, len(tree)/int(count)) {
			pair := linksOf(node)
			if !yield(pair[0]) || !yield(pair[1]) {
				return
			}
		}
	}
}

// linksOf returns the left and right link of a node. With 28 bits, the middle byte has the top 4 bits of each.
func linksOf(node []byte) [2]uint {
	var left, right uint
	if len(node) == 7 {
		left = uint(node[3] >> 4)
		right = uint(node[3] & 0x0f)
	}

	size := len(node) / 2
	for i := range size {
		left = left<<8 | uint(node[i])
		right = right<<8 | uint(node[len(node)-size+i])
	}
	return [2]uint{left, right}
}

// verifyValues checks that each record is well-formed, and that together they use every top-level value.
func verifyValues(reader *maxminddb.Reader, tree, data []byte) error {
	decoder := mmdbdata.NewDecoder(data, 0)
	values := topLevelValues(decoder.Cursor())

	count := reader.Metadata.NodeCount
	seen := map[uint]bool{}
	for link := range links(tree, count) {
		if link <= count || seen[link] {
			continue
		}
		seen[link] = true
		offset := link - count - separatorSize

		// Decoding also bounds the record's depth for markUsed.
		var whole any
		if err := reader.LookupOffset(uintptr(offset)).Decode(&whole); err != nil {
			return err
		}
		if err := values.markUsed(decoder.CursorAt(offset), noParent); err != nil {
			return fmt.Errorf("the record at offset %d: %w", offset, err)
		}
	}

	if i := slices.Index(values.used, false); i >= 0 {
		return fmt.Errorf("no record uses the value at offset %d", values.starts[i])
	}
	return nil
}

// valueSet holds the top-level values of a data section.
type valueSet struct {
	// starts has their offsets in ascending order, and used whether a record reaches each.
	starts []uint
	used   []bool
}

// noParent is the parent of a record.
const noParent = -1

// topLevelValues reads to the end of the section, or to a malformed value. A record that uses a later value is then refused.
func topLevelValues(at mmdbdata.Cursor) *valueSet {
	var starts []uint
	for {
		offset, err := at.Offset() // for a pointer, the offset of its target
		if err == nil {
			at, err = at.Skip()
		}
		if err != nil {
			break
		}
		starts = append(starts, offset)
	}

	slices.Sort(starts)
	starts = slices.Compact(starts)
	return &valueSet{starts: starts, used: make([]bool, len(starts))}
}

// markUsed marks a value and its members. The value must be a top-level one, or be part of the one with the index parent.
func (s *valueSet) markUsed(value mmdbdata.Cursor, parent int) error {
	offset, err := value.Offset()
	if err != nil {
		return err
	}

	i, isTopLevel := slices.BinarySearch(s.starts, offset)
	switch {
	case isTopLevel && s.used[i]:
		return nil
	case isTopLevel:
		s.used[i] = true
		parent = i
	case parent == noParent || i-1 != parent:
		return fmt.Errorf("no value starts at offset %d", offset)
	}

	kind, err := value.Kind()
	if err != nil {
		return err
	}
	switch kind {
	case mmdbdata.KindMap:
		return s.markEntries(value, parent)
	case mmdbdata.KindSlice:
		return s.markElements(value, parent)
	case mmdbdata.KindString:
		text, _, err := value.ReadString()
		if err == nil && !utf8.ValidString(text) {
			return errors.New("a string is not UTF-8")
		}
		return err
	}
	return nil
}

// markEntries marks the keys and values of a map.
func (s *valueSet) markEntries(value mmdbdata.Cursor, parent int) error {
	entries, err := value.MapReader()
	if err != nil {
		return err
	}

	member := entries.First()
	for range 2 * entries.Len() {
		if err := s.markUsed(member, parent); err != nil {
			return err
		}
		if member, err = member.Skip(); err != nil {
			return err
		}
	}
	return nil
}

// markElements marks the elements of an array.
func (s *valueSet) markElements(value mmdbdata.Cursor, parent int) error {
	elements, err := value.Slice()
	if err != nil {
		return err
	}

	var next mmdbdata.Cursor
	for {
		_, element, found := elements.Next(next)
		if !found {
			return elements.Err()
		}
		if err := s.markUsed(element, parent); err != nil {
			return err
		}
		if next, err = element.Skip(); err != nil {
			return err
		}
	}
}
