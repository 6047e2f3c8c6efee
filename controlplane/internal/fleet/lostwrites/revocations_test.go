package lostwrites

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func (f *fixture) RevokesAccess(string) bool { return f.revokes }

func (f *fixture) RepeatDeletions(ctx context.Context, find func(store.Tx) (map[string][]string, error)) (store.Position, error) {
	return f.o.Store.Update(ctx, store.Info{}, func(tx store.WriteTx) error {
		ids, err := find(tx)
		for _, id := range ids["k"] {
			err = errors.Join(err, tx.Delete("k", id))
		}
		return err
	})
}

func (f *fixture) wantStored(want ...string) {
	f.t.Helper()
	var got []string
	err := f.o.Store.ViewCached(func(tx store.Tx) error {
		all, err := readBodies(tx, "k")
		for id := range all {
			got = append(got, id)
		}
		return err
	})
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		f.t.Errorf("the store has %q (%v), want %q", got, err, want)
	}
}

func TestWitnessedRevocationIsRepeated(t *testing.T) {
	raise := func(f *fixture, floor uint64) {
		if _, err := f.o.Store.RaiseGenerationAbove(floor); err != nil {
			t.Fatal(err)
		}
	}

	for name, test := range map[string]struct {
		meanwhile func(f *fixture)
		want      []string
	}{
		"at once":                              {func(*fixture) {}, []string{"undone"}},
		"after a sign-up and an edit":          {func(f *fixture) { f.write(bodies{"new": `{}`, "revoked": `{"n":1}`}) }, []string{"new", "undone"}},
		"after a control plane that missed it": {func(f *fixture) { raise(f, 0) }, []string{"undone"}},
		"not after a restore or release":       {func(f *fixture) { raise(f, uint64(time.Now().Unix())) }, []string{"revoked", "undone"}},
		"not after a repetition was undone": {
			func(f *fixture) {
				f.write(bodies{"revoked": ""})
				f.write(bodies{"revoked": `{}`})
			},
			[]string{"revoked", "undone"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, bodies{"revoked": `{}`, "undone": `{}`}, nil)
			f.at = store.Position{} // no node is held
			f.revokes = true
			before := &fixture{t: t, Finder: &Finder{o: Options{Store: copyStore(t, f.o.Store, filepath.Join(t.TempDir(), "before"))}}}
			before.write(bodies{"revoked": "", "undone": ""})
			before.write(bodies{"undone": `{}`})

			test.meanwhile(f)
			f.Witness(before.o.Store, f.o.Store)
			f.Refresh(t.Context())
			f.wantStored(test.want...)
		})
	}
}

func TestNothingIsDeletedOnANodesWord(t *testing.T) {
	f := newFixture(t, bodies{"key": `{}`}, nil)
	f.revokes = true
	f.wantWrites(map[string]Effect{"key": Returned})
	f.wantStored("key")
	f.wantHeld(true)
}
