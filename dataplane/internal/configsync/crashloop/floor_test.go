package crashloop_test

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// makeUnwritable replaces the record with a directory, which stops root too. The returned function undoes that.
func (m *machine) makeUnwritable() (repair func()) {
	path := filepath.Join(m.dir, "crashes.json")
	must := func(err error) {
		if err != nil {
			m.t.Fatal(err)
		}
	}
	must(os.Rename(path, path+".saved"))
	must(os.Mkdir(path, 0o700))
	return func() {
		must(os.Remove(path))
		must(os.Rename(path+".saved", path))
	}
}

// After any sequence of revocations, restarts and disk faults, a process knows the last revocation, or knows
// that it does not. One recorded revocation ends the doubt.
func TestFloorIsKnownOrDoubted(t *testing.T) {
	for seed := range uint64(100) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		m := newMachine(t)
		g := m.start()

		var revoked uint64
		var repair func()
		for step := range 20 {
			switch rnd.IntN(4) {
			case 0:
				revoked++
				g.RecordRevocation(positionAt(revoked))
			case 1:
				if repair == nil {
					repair = m.makeUnwritable()
					m.now = m.now.Add(2 * time.Second)
					g.Check() // drops the open file, as a write error does
				} else {
					repair()
					repair = nil
				}
			case 2:
				m.now = m.now.Add(2 * time.Second)
				g.Check()
			case 3:
				g = m.start()
			}

			if g.Floor().Revision != revoked && !g.FloorUnknown() {
				t.Fatalf("seed %d, step %d: the floor is %d, want %d or unknown", seed, step, g.Floor().Revision, revoked)
			}
		}

		if repair != nil {
			repair()
		}
		g.RecordRevocation(positionAt(99))
		markers, err := os.ReadDir(m.shm)
		if m.start().FloorUnknown() || len(markers) > 0 || err != nil {
			t.Fatalf("seed %d: the doubt outlasts its cause: markers %v, error %v", seed, markers, err)
		}
	}
}

func TestDeletingTheRecordEndsTheDoubt(t *testing.T) {
	m := newMachine(t)
	m.start()
	repair := m.makeUnwritable()
	m.start().RecordRevocation(positionAt(1))
	repair()
	if err := os.Remove(filepath.Join(m.dir, "crashes.json")); err != nil {
		t.Fatal(err)
	}
	if m.start().FloorUnknown() {
		t.Error("FloorUnknown() = true, want false")
	}
}
