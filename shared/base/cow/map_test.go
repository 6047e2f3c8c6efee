package cow_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestMapAgreesWithABuiltInMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var m cow.Map[int]
	want := map[string]int{}
	type version struct {
		m    cow.Map[int]
		want map[string]int
	}
	var versions []version

	for round := range 200 {
		e := m.Edit()
		for range 50 {
			key := fmt.Sprint("key-", random.IntN(2000))
			if random.IntN(3) == 0 {
				e.Delete(key)
				delete(want, key)
			} else {
				e.Set(key, round)
				want[key] = round
			}
		}

		m = e.Done()
		versions = append(versions, version{m, maps.Clone(want)})
	}

	for i, v := range versions {
		got := map[string]int{}
		v.m.All(func(key string, value int) bool {
			got[key] = value
			return true
		})
		if !maps.Equal(got, v.want) || v.m.Len() != len(v.want) {
			t.Fatalf("version %d has %d entries (Len %d), want %d", i, len(got), v.m.Len(), len(v.want))
		}

		for key, value := range v.want {
			if g, ok := v.m.Get(key); !ok || g != value {
				t.Fatalf("version %d: Get(%q) = %d, %v, want %d", i, key, g, ok, value)
			}
		}
	}

	if _, ok := m.Get("absent"); ok {
		t.Error("an absent key was found")
	}
}

// The sizes are near those at which leaves split.
func TestMakeAgreesWithEdit(t *testing.T) {
	t.Run("small", func(t *testing.T) {
		checkMakeAgreesWithEdit(t, 0, 1, 2, 127, 128, 129, 1000, 4096, 20_000)
	})
	t.Run("large", func(t *testing.T) {
		testkit.Integration(t)
		checkMakeAgreesWithEdit(t, 300_000)
	})
}

func checkMakeAgreesWithEdit(t *testing.T, sizes ...int) {
	for _, n := range sizes {
		key := func(i int) string { return fmt.Sprint("key-", i) }
		made := cow.Make(n, func(i int) (string, int) { return key(i), i })
		if made.Len() != n {
			t.Fatalf("%d entries: Len is %d", n, made.Len())
		}

		seen := map[string]int{}
		made.All(func(k string, v int) bool {
			seen[k] = v
			return true
		})
		if len(seen) != n {
			t.Errorf("%d entries: All calls with %d", n, len(seen))
		}

		e := made.Edit()
		for i := range n {
			if v, ok := made.Get(key(i)); !ok || v != i || seen[key(i)] != i {
				t.Fatalf("%d entries: Get(%d) = %d, %v", n, i, v, ok)
			}
			switch i % 3 {
			case 0:
				e.Delete(key(i))
			case 1:
				e.Set(key(i), -i)
			}
		}

		changed := e.Done()
		for i := range n {
			v, ok := changed.Get(key(i))
			if want := [...]int{0, -i, i}[i%3]; v != want || ok != (i%3 != 0) {
				t.Fatalf("%d entries, changed: Get(%d) = %d, %v", n, i, v, ok)
			}
			if v, _ := made.Get(key(i)); v != i {
				t.Fatalf("%d entries: a change has changed the map before, too: %d is %d", n, i, v)
			}
		}
		if _, ok := made.Get("absent"); ok || changed.Len() != n-(n+2)/3 {
			t.Errorf("%d entries: an absent key is there, or %d are left", n, changed.Len())
		}
	}
}

func TestMakeLastDuplicateWins(t *testing.T) {
	for _, n := range []int{2, 40, 5000} {
		m := cow.Make(2*n, func(i int) (string, int) { return fmt.Sprint("key-", i%n), i })
		if m.Len() != n {
			t.Fatalf("Len is %d, want %d", m.Len(), n)
		}
		for i := range n {
			if v, _ := m.Get(fmt.Sprint("key-", i)); v != n+i {
				t.Fatalf("key %d of %d has %d", i, n, v)
			}
		}
	}
}

func TestGetDoesNotAllocate(t *testing.T) {
	m := cow.Map[int]{}.With("a", 1)
	if n := testing.AllocsPerRun(100, func() { m.Get("a") }); n != 0 {
		t.Errorf("Get allocates %v times", n)
	}
}
