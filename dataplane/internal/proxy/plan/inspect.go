package plan

import (
	"errors"
	"hash/maphash"
	"reflect"
	"slices"
	"unsafe"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
)

var _ config.Inspector = (*Builder)(nil)

// Errors returned by Inspect.
var (
	errNotServed = errors.New("it is missing from the active configuration")
	errCorrupted = errors.New("its active copy is corrupted in memory")
)

// Inspect implements config.Inspector. Entities that refer to secrets are not checked, because they are
// served with the secrets' current values.
func (b *Builder) Inspect(kind, id string) error {
	p := b.Current()
	t := p.tables[kind]
	if t == nil {
		return nil
	}
	e, exists := t.byID.Get(id)
	intact := exists && (e.checksum == 0 || t.schema.hasher.checksum(e.value) == e.checksum)
	switch {
	case intact, p.holds.has(kind + "/" + id):
		return nil
	case exists:
		return errCorrupted
	}
	return errNotServed
}

var hashSeed = maphash.MakeSeed()

// hasher checksums the in-memory form of a type's values: their raw bytes, including pointers, and
// everything they point to. This is much faster than walking the fields by reflection, and works
// because active entities are never modified or moved. Unexported fields are skipped, because entities
// cache derived values in them.
type hasher struct {
	size         uintptr
	ranges       []byteRange
	indirections []indirection
}

// byteRange is a half-open range of offsets within a value.
type byteRange struct{ from, to uintptr }

// indirection is a string, pointer, slice or map within a value.
type indirection struct {
	offset uintptr
	typ    reflect.Type
	elem   *hasher // hashes the elements; nil for a string
}

func newHasher(t reflect.Type) *hasher { return hasherOf(t, map[reflect.Type]*hasher{}) }

// hasherOf builds the hasher of t and of the types it refers to. known holds those already built,
// because types may be recursive.
func hasherOf(t reflect.Type, known map[reflect.Type]*hasher) *hasher {
	if p := known[t]; p != nil {
		return p
	}
	p := &hasher{size: t.Size(), ranges: []byteRange{{}}}
	known[t] = p
	p.addField(0, t, known)
	// An empty range may start past the end of the value, where a pointer would be invalid.
	p.ranges = slices.DeleteFunc(p.ranges, func(e byteRange) bool { return e.from == e.to })
	return p
}

// addField registers a value of type t at offset. The contents of interfaces are not followed.
func (p *hasher) addField(offset uintptr, t reflect.Type, known map[reflect.Type]*hasher) {
	switch t.Kind() {
	case reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() {
				p.addField(offset+f.Offset, f.Type, known)
			} else {
				p.ranges = append(p.ranges, byteRange{offset + f.Offset + f.Type.Size(), offset + f.Offset + f.Type.Size()})
			}
		}
		return
	case reflect.Array:
		for i := range t.Len() {
			p.addField(offset+uintptr(i)*t.Elem().Size(), t.Elem(), known)
		}
		return
	case reflect.String:
		p.indirections = append(p.indirections, indirection{offset, t, nil})
	case reflect.Pointer, reflect.Slice, reflect.Map:
		p.indirections = append(p.indirections, indirection{offset, t, hasherOf(t.Elem(), known)})
	}

	p.ranges[len(p.ranges)-1].to = offset + t.Size()
}

// checksum returns the hash of the value that the pointer v points to. It is never 0.
func (p *hasher) checksum(v any) uint32 {
	var h maphash.Hash
	h.SetSeed(hashSeed)
	p.add(&h, reflect.ValueOf(v).UnsafePointer())
	return uint32(h.Sum64()) | 1
}

// add hashes the value at the given address.
func (p *hasher) add(h *maphash.Hash, addr unsafe.Pointer) {
	for _, part := range p.ranges {
		_, _ = h.Write(unsafe.Slice((*byte)(unsafe.Add(addr, part.from)), part.to-part.from))
	}
	for i := range p.indirections {
		p.indirections[i].hashTarget(h, unsafe.Add(addr, p.indirections[i].offset))
	}
}

func (l *indirection) hashTarget(h *maphash.Hash, addr unsafe.Pointer) {
	switch l.typ.Kind() {
	case reflect.String:
		_, _ = h.WriteString(*(*string)(addr))
	case reflect.Pointer:
		if to := *(*unsafe.Pointer)(addr); to != nil {
			l.elem.add(h, to)
		}
	case reflect.Slice:
		s := *(*[]byte)(addr)
		if l.elem.size == 1 {
			_, _ = h.Write(s)
			return
		}
		for i := range len(s) { // len counts elements, whatever their real type
			l.elem.add(h, unsafe.Add(unsafe.Pointer(unsafe.SliceData(s)), uintptr(i)*l.elem.size))
		}
	case reflect.Map:
		if *(*unsafe.Pointer)(addr) != nil {
			l.hashMap(h, reflect.NewAt(l.typ, addr).Elem())
		}
	}
}

// hashMap hashes a map's entries, independently of their order.
func (l *indirection) hashMap(h *maphash.Hash, m reflect.Value) {
	key := reflect.New(l.typ.Key()).Elem()
	value := reflect.New(l.typ.Elem()).Elem()
	var sum uint64
	for all := m.MapRange(); all.Next(); {
		key.SetIterKey(all)
		value.SetIterValue(all)
		var one maphash.Hash
		one.SetSeed(hashSeed)
		_, _ = one.WriteString(key.String())
		l.elem.add(&one, value.Addr().UnsafePointer())
		sum += one.Sum64()
	}
	maphash.WriteComparable(h, sum)
}
