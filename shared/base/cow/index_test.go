package cow

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"strconv"
	"testing"
)

type record struct {
	number uint32
	key    string
}

var recordKey = FieldOf(reflect.TypeFor[record](), 1)

// collidingKeys returns two keys with the same hash.
func collidingKeys() []string {
	seen := map[uint32]int{}
	for i := 0; ; i++ {
		h := hash(strconv.Itoa(i))
		if other, ok := seen[h]; ok {
			return []string{strconv.Itoa(other), strconv.Itoa(i)}
		}
		seen[h] = i
	}
}

// Every version must keep its contents, also where keys have the same hash.
func TestIndexAndMapAgreeWithABuiltInMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	keys := collidingKeys()
	for _, size := range []int{2, 2 * maxLeafSize, 2 * fanout * maxLeafSize} {
		for len(keys) < size {
			keys = append(keys, "key-"+strconv.Itoa(len(keys)))
		}

		want := map[string]*record{}
		add := func(key string) *record {
			want[key] = &record{random.Uint32(), key}
			return want[key]
		}

		loaded := []*record{add(keys[0]), add(keys[1]), add(keys[0])}
		for range size / 2 {
			loaded = append(loaded, add(keys[random.IntN(size)]))
		}
		x := MakeIndex(recordKey, len(loaded), func(i int) any { return loaded[i] })
		m := Make(len(loaded), func(i int) (string, *record) { return loaded[i].key, loaded[i] })

		for range 20 {
			before := maps.Clone(want)
			indexEdit, mapEdit := x.Edit(recordKey), m.Edit()
			for range size/8 + 1 {
				key := keys[random.IntN(size)]
				if random.IntN(3) == 0 {
					delete(want, key)
					indexEdit.Delete(key)
					mapEdit.Delete(key)
					continue
				}
				r := add(key)
				indexEdit.Set(r)
				mapEdit.Set(key, r)
			}

			checkContents(t, x, m, keys, before)
			x = indexEdit.Done()
			m = mapEdit.Done()
		}
	}
}

func checkContents(t *testing.T, x Index, m Map[*record], keys []string, want map[string]*record) {
	t.Helper()
	all := map[string]*record{}
	x.All(func(key string, v any) bool {
		all[key] = v.(*record)
		return true
	})
	if !maps.Equal(all, want) || x.Len() != len(want) || m.Len() != len(want) {
		t.Fatalf("All yields %d entries, and the lengths are %d and %d, want %d", len(all), x.Len(), m.Len(), len(want))
	}
	for _, key := range keys {
		if r, _ := x.Get(key).(*record); r != want[key] {
			t.Fatalf("Index.Get(%q) = %v, want %v", key, r, want[key])
		}
		if r, _ := m.Get(key); r != want[key] {
			t.Fatalf("Map.Get(%q) = %v, want %v", key, r, want[key])
		}
	}
}

func TestIndexRefusesAnotherType(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("Set did not panic")
		}
	}()
	Index{}.Edit(recordKey).Set(new(int))
}
