package cow

import (
	"fmt"
	"reflect"
	"unsafe"
)

// Field is the string field of a struct type by which an Index finds the structs.
type Field struct {
	structType reflect.Type
	offset     uintptr
}

// FieldOf returns the i-th field of the struct type t. It panics unless the field is a string.
func FieldOf(t reflect.Type, i int) *Field {
	f := t.Field(i)
	if f.Type.Kind() != reflect.String {
		panic(fmt.Sprintf("cow: %s.%s is not a string", t, f.Name))
	}
	return &Field{structType: t, offset: f.Offset}
}

func (f *Field) key(p unsafe.Pointer) string { return *(*string)(unsafe.Add(p, f.offset)) }

// unwrap returns the address of a struct. It panics if v has another type.
func (f *Field) unwrap(v any) unsafe.Pointer {
	pointer := reflect.ValueOf(v)
	if pointer.Kind() != reflect.Pointer || pointer.Type().Elem() != f.structType {
		panic(fmt.Sprintf("cow: %T in an index of *%s", v, f.structType))
	}
	return pointer.UnsafePointer()
}

// wrap reverses unwrap.
func (f *Field) wrap(p unsafe.Pointer) any { return reflect.NewAt(f.structType, p).Interface() }

// Index is an immutable set of pointers to structs of one type, which are found by a Field. It stores
// neither keys nor types, so an entry takes 16 bytes instead of a Map's 40. The field of an indexed
// struct must not change. The zero value is empty.
type Index struct {
	trie  trie[unsafe.Pointer]
	field *Field
}

// MakeIndex returns an index of the structs that at returns for 0 to n-1, skipping nil. The last struct
// with a given key wins.
func MakeIndex(f *Field, n int, at func(i int) any) Index {
	var items []item
	for i := range n {
		v := at(i)
		if v == nil {
			continue
		}
		if items == nil {
			items = make([]item, 0, n-i)
		}
		items = append(items, newItem(f.key(f.unwrap(v)), i))
	}
	l := loader[unsafe.Pointer]{keyOf: f.key, valueAt: func(i int) unsafe.Pointer { return f.unwrap(at(i)) }}
	return Index{l.load(items), f}
}

// Len returns the number of structs.
func (x Index) Len() int { return x.trie.size }

// Get returns the struct that has a key, or nil. It does not allocate.
func (x Index) Get(key string) any {
	p := x.find(key)
	if p == nil {
		return nil
	}
	return reflect.NewAt(x.field.structType, p).Interface()
}

// find returns the address of the struct that has a key, or nil. Its stack frame, and that of wrap, must not
// lie under Get's call of reflect: that would double the stack of an idle connection. See TestIdleConnections.
func (x Index) find(key string) unsafe.Pointer {
	if x.trie.root == nil {
		return nil
	}
	h := hash(key)
	for _, e := range x.trie.root.seek(h) {
		if e.hash != h {
			break
		}
		if x.field.key(e.value) == key {
			return e.value
		}
	}
	return nil
}

// All calls fn for each struct, in no particular order, until fn returns false.
func (x Index) All(fn func(key string, v any) bool) (finished bool) {
	return x.trie.root.all(func(e *entry[unsafe.Pointer]) bool {
		return fn(x.field.key(e.value), x.field.wrap(e.value))
	})
}

// Edit starts a batch of changes. An empty index takes f as its field; any other keeps its own.
func (x Index) Edit(f *Field) *IndexEdit {
	if x.Len() == 0 {
		x.field = f
	}
	return &IndexEdit{index: x, own: &owner{}}
}

// IndexEdit is a batch of changes to an Index. It is not safe for concurrent use.
type IndexEdit struct {
	index Index
	own   *owner
}

// Set adds a struct, or replaces the one that has its key.
func (e *IndexEdit) Set(v any) {
	p := e.index.field.unwrap(v)
	key := e.index.field.key(p)
	e.index.trie.set(e.own, entry[unsafe.Pointer]{hash(key), p}, e.hasKey(key))
}

// Delete removes the struct that has a key, if there is one.
func (e *IndexEdit) Delete(key string) {
	if e.index.find(key) != nil {
		e.index.trie.remove(e.own, hash(key), e.hasKey(key))
	}
}

func (e *IndexEdit) hasKey(key string) func(unsafe.Pointer) bool {
	return func(p unsafe.Pointer) bool { return e.index.field.key(p) == key }
}

// Done returns the changed index. The IndexEdit must not be used afterwards.
func (e *IndexEdit) Done() Index {
	e.own = nil
	return e.index
}
