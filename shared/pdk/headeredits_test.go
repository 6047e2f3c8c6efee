package pdk_test

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// An edit removes the client's other spellings of its name, and otherwise acts as it does on any header.
func TestEditsRemoveOnlyTheClientsOtherSpellings(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	spell := func() string {
		name := []string{"x-user-id", "x-user-ip", "x-a", "x-b", "a-", "xa"}[random.IntN(6)]
		return strings.Map(func(c rune) rune {
			if c == '-' {
				return rune("--_."[random.IntN(4)])
			}
			return c - rune(random.IntN(2))*('a'-'A')
		}, name)
	}
	variable := strings.NewReplacer("-", "_", ".", "_")
	sameVariable := func(a, b string) bool { return strings.EqualFold(variable.Replace(a), variable.Replace(b)) }

	var tracked pdk.Header
	for round := range 2000 {
		var plain pdk.Header
		tracked.Reset()
		for range random.IntN(12) {
			name := spell()
			tracked.Add(name, "client")
			plain.Add(name, "client")
		}
		tracked.TrackEdits()

		var edited []string
		for step := range random.IntN(24) {
			name := spell()
			edited = append(edited, strings.ToLower(name))
			plain.DelFunc(func(f *pdk.Field) bool {
				return sameVariable(f.Name, name) && !slices.Contains(edited, strings.ToLower(f.Name))
			})
			operation := random.IntN(3)
			for _, h := range []*pdk.Header{&tracked, &plain} {
				switch operation {
				case 0:
					h.Set(name, strconv.Itoa(step))
				case 1:
					h.Add(name, strconv.Itoa(step))
				default:
					h.Del(name)
				}
			}
			if !slices.Equal(tracked.Fields(), plain.Fields()) {
				t.Fatalf("round %d, after edits of %q: got %v, want %v", round, edited, tracked.Fields(), plain.Fields())
			}
		}

		name := spell()
		want := slices.ContainsFunc(edited, func(other string) bool { return sameVariable(other, name) })
		if got := tracked.IsEdited(name); got != want {
			t.Fatalf("round %d, after edits of %q: IsEdited(%q) = %t, want %t", round, edited, name, got, want)
		}
	}
}

func TestRepeatedEditsDoNotAllocate(t *testing.T) {
	var h pdk.Header
	h.TrackEdits()
	allocations := testing.AllocsPerRun(1, func() {
		for range 10000 {
			h.Set("X-User-Id", "1")
		}
	})
	if allocations != 0 {
		t.Errorf("got %v allocations, want 0", allocations)
	}
}
