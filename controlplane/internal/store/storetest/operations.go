package storetest

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func testWatch(t *testing.T, s store.Store) {
	changed, cancel := s.Watch("tokens")
	defer cancel()
	update(t, s, func(w store.WriteTx) error { return w.PutLocal("other", "1", []byte("1"), nil) })
	equal(t, "wake-ups for another kind", len(changed), 0)
	update(t, s, func(w store.WriteTx) error { return w.PutLocal("tokens", "1", []byte("1"), nil) })
	equal(t, "wake-ups", len(changed), 1)
}

func testCanceledView(t *testing.T, s store.Store) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.View(ctx, func(store.Tx) error { return nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
	equal(t, "healthy", s.Health() == store.Health{}, true)
}

// Transfer writes to the empty backend from, backs it up, and restores the backup into the empty
// backend to. It checks that entities, indexes, metadata and history are restored, and that a refused
// restore changes nothing.
func Transfer(t *testing.T, from, to store.Backend) {
	t.Helper()
	if exists, err := from.Exists(t.Context()); exists || err != nil {
		t.Fatalf("Exists = %v, %v for an empty backend", exists, err)
	}

	s := Open(t, from)
	var before store.Position
	for _, body := range []string{"old", "new"} {
		before = update(t, s, func(w store.WriteTx) error {
			return errors.Join(w.Put("k", "1", []byte(body), []store.Index{unique("k.u", body)}),
				w.PutLocal("l", "1", []byte(body), nil), w.SetMeta("m", []byte(body)), w.SetFormat(raised))
		})
	}

	var backup bytes.Buffer
	if _, err := s.Backup(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}

	generation := before.Generation
	for range 2 { // into an empty backend, then over an existing store
		p, err := to.Restore(t.Context(), bytes.NewReader(backup.Bytes()))
		if err != nil || p.Generation <= generation {
			t.Fatalf("Restore = %+v, %v; want a generation above %d", p, err, generation)
		}
		generation = p.Generation
	}

	for _, size := range []int{0, backup.Len() / 2} {
		if _, err := to.Restore(t.Context(), bytes.NewReader(backup.Bytes()[:size])); !errors.Is(err, store.ErrDamaged) {
			t.Errorf("restore of %d bytes: got %v, want ErrDamaged", size, err)
		}
	}

	restored := Open(t, to)
	if _, err := to.Restore(t.Context(), &backup); !errors.Is(err, store.ErrInUse) {
		t.Errorf("restore over an open store: got %v, want ErrInUse", err)
	}

	before.Generation = generation
	equal(t, "history", changeSets(t, restored, 0), changeSets(t, s, 0))
	report, err := restored.Verify(t.Context(), func(r store.Tx, _ func(string)) error {
		equal(t, "format", r.Format(), raised)
		meta, err := r.Meta("m")
		equal(t, "contents", []string{get(t, r, "k", "1"), get(t, r, "l", "1"), string(meta), lookup(t, r, "k.u", "new")}, []string{"new", "new", "new", "1"})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "report", *report, store.Report{Position: before, Format: raised, Encrypted: report.Encrypted, Entities: 1, Locals: 1, ChangeSets: 2})
}

// Open opens a store that is closed when the test ends.
func Open(t *testing.T, b store.Backend) store.Store {
	t.Helper()
	s, err := b.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}
