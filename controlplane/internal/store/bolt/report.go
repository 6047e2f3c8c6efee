package bolt

import (
	"context"
	"errors"
	"fmt"
	"os"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Verify reads all of a file that nobody has open, without changing it: the pages, the
// checksums, the root over the bodies, the indexes and the change log, and what also finds
// wrong with the entities; nil finds nothing. It returns an error when the file can't be
// reportDamaged: it is not there, in use, or encrypted with another key.
func Verify(ctx context.Context, o Options, also store.Check) (*store.Report, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	r := &store.Report{}
	info, err := os.Stat(o.Path)
	switch {
	case err != nil:
		return nil, fmt.Errorf("verify store: %w", err)
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("verify store %s: not a regular file", o.Path)
	case info.Size() == 0:
		r.Found("the file is empty")
		return r, nil
	}
	err = inspect(o.Path, func(b *bbolt.Tx) error {
		s, err := sealerIn(b, &o)
		if err != nil {
			return err
		}
		return verifyFile(ctx, r, b, s, also)
	})
	if err = reportDamage(r, err); err != nil {
		return nil, fmt.Errorf("verify store %s: %w", o.Path, err)
	}
	return r, nil
}

// Verify does the same with a store that is open, in one transaction. Its pages are left
// out, which are written meanwhile.
func (s *Store) Verify(ctx context.Context, also store.Check) (*store.Report, error) {
	b, err := s.db.Begin(false)
	if err != nil {
		return nil, closedError(err)
	}
	defer func() { _ = b.Rollback() }()
	r := &store.Report{}
	if err := reportDamage(r, verifyContents(ctx, r, b, s.sealer, also)); err != nil {
		return nil, fmt.Errorf("verify store %s: %w", s.o.Path, err)
	}
	return r, nil
}

// reportDamage makes damage a problem and leaves other errors.
func reportDamage(r *store.Report, err error) error {
	if errors.Is(err, store.ErrDamaged) {
		r.Found(err.Error())
		return nil
	}
	return err
}

func verifyFile(ctx context.Context, r *store.Report, b *bbolt.Tx, s *sealer, also store.Check) error {
	// The contents first: what can't be read at all ends here, in this goroutine.
	if err := verifyContents(ctx, r, b, s, also); err != nil {
		return err
	}
	for problem := range b.Check() {
		r.Found(problem.Error())
	}
	return nil
}

func verifyContents(ctx context.Context, r *store.Report, b *bbolt.Tx, s *sealer, also store.Check) error {
	r.Encrypted = s != nil
	_, err := verify(ctx, b, s)
	if errors.Is(err, store.ErrDamaged) {
		r.Found(err.Error()) // the rest may still be read
	} else if err != nil {
		return err
	}
	meta := b.Bucket(bucketMeta)
	if meta == nil {
		return nil
	}
	t, err := newTx(b, string(meta.Get(keyLineage)), s)
	if err != nil {
		return fmt.Errorf("%w: %w", store.ErrDamaged, err)
	}
	r.Position = t.Position()
	for _, name := range topBuckets {
		if b.Bucket(name) == nil {
			return nil // verify has said so
		}
	}
	if err := eachBucket(ctx, b, func(top, _, _, _ []byte) error {
		switch string(top) {
		case "entity":
			r.Entities++
		case "local":
			r.Locals++
		case "log":
			r.ChangeSets++
		}
		return nil
	}); err != nil {
		return err
	}
	if err := derived(ctx, b, s, func(problem error) error {
		r.Found(problem.Error())
		return nil
	}); err != nil {
		return err
	}
	if also == nil {
		return nil
	}
	return t.outcome(also(t, r.Found))
}
