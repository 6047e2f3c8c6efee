package plan

import (
	"reflect"
	"sync"
	"testing"
)

// The checksum covers all exported fields and no unexported ones.
func TestHasherSkipsUnexportedFields(t *testing.T) {
	type part struct {
		Name string
		made *int
		Port int8
	}
	type whole struct {
		A     int8
		once  sync.Once
		B     string
		Parts []part
		made  any
		Pair  [2]string
		Any   map[string]any
		Inner *whole
		Last  bool
	}

	v := &whole{A: 1, B: "b", Parts: []part{{Name: "x"}, {Name: "y"}}, Any: map[string]any{"a": 1}, Inner: &whole{B: "c"}}
	p := newHasher(reflect.TypeFor[whole]())
	before := p.checksum(v)

	v.once.Do(func() { v.made, v.Parts[1].made = "made", new(int) })
	if p.checksum(v) != before {
		t.Error("what is made of an entity counts")
	}

	for name, change := range map[string]func() (back func()){
		"first":        func() func() { v.A++; return func() { v.A-- } },
		"text":         func() func() { v.B = "c"; return func() { v.B = "b" } },
		"part's name":  func() func() { n := v.Parts[1].Name; v.Parts[1].Name = "z"; return func() { v.Parts[1].Name = n } },
		"part's port":  func() func() { v.Parts[0].Port = 1; return func() { v.Parts[0].Port = 0 } },
		"fewer parts":  func() func() { all := v.Parts; v.Parts = all[:1]; return func() { v.Parts = all } },
		"array":        func() func() { v.Pair[1] = "x"; return func() { v.Pair[1] = "" } },
		"inner":        func() func() { v.Inner.B = "d"; return func() { v.Inner.B = "c" } },
		"last":         func() func() { v.Last = true; return func() { v.Last = false } },
		"same, copied": func() func() { n := v.Parts; v.Parts = append([]part(nil), n...); return func() { v.Parts = n } },
	} {
		back := change()
		if p.checksum(v) == before {
			t.Errorf("%s: not noticed", name)
		}
		back()
	}

	if p.checksum(v) != before {
		t.Error("another mark of the same")
	}
}

// The hasher must not form pointers past the end of a value, which the garbage collector would treat as
// invalid.
func TestHasherStaysInBounds(t *testing.T) {
	type whole struct {
		made int
		Name string
		once sync.Once
		err  error
	}
	_ = whole{made: 0, once: sync.Once{}, err: nil}
	for _, p := range newHasher(reflect.TypeFor[whole]()).ranges {
		if p.from == p.to {
			t.Errorf("a part of no bytes at %d of %d", p.from, reflect.TypeFor[whole]().Size())
		}
	}
}
