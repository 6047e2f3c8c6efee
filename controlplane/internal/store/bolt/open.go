package bolt

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"sync"
	"syscall"
	"time"
	"uuid"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/shared/base/atomicfile"
)

// Keys of the meta bucket.
var (
	keyVersion = []byte("version")
	keyLineage = []byte("lineage")
	keyHead    = []byte("head")
)

const (
	lockTimeout = 2 * time.Second
	fileMode    = 0o600
	// mmapSize is the initial mapping size: address space, not memory. A write that outgrows the mapping waits
	// for every open snapshot, so it is far larger than any store.
	mmapSize = min(64<<30, math.MaxInt/2+1)
	// smallMmapSize replaces it in a process whose address space is limited.
	smallMmapSize = 1 << 30
)

// Open opens the store file, creating it if it is missing. A corrupt file returns store.ErrDamaged and
// is left unchanged.
func Open(ctx context.Context, o Options) (*Store, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	s, err := open(ctx, o)
	if errors.Is(err, store.ErrDamaged) {
		return nil, fmt.Errorf("open store %s: %w; the file is unchanged; the restore command replaces it with a backup", o.Path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("open store %s: %w", o.Path, err)
	}
	return s, nil
}

func open(ctx context.Context, o Options) (*Store, error) {
	started := time.Now()
	switch info, err := os.Stat(o.Path); {
	case errors.Is(err, fs.ErrNotExist):
		if err := createStoreFile(o.Path, cmp.Or(o.Lineage, uuid.New().String())); err != nil {
			return nil, err
		}
		o.Logger.Info("created a new store", "path", o.Path)
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("not a regular file")
	case info.Size() == 0:
		return nil, fmt.Errorf("%w: the file is empty", store.ErrDamaged)
	}

	sealed, tree, err := verifyAndRekey(ctx, &o)
	if err != nil {
		return nil, err
	}
	s, err := openForWriting(o, sealed, tree)
	if err != nil {
		return nil, err
	}

	if s.identity, err = s.file.Stat(); err == nil {
		err = s.migrateAndLoadState(ctx)
	}
	if err != nil {
		_ = s.db.Close()
		return nil, err
	}

	_ = s.db.View(func(b *bbolt.Tx) error {
		s.releasePages(b) // verification has read every page
		return nil
	})

	p := s.head.Load().position(s.lineage)
	o.Logger.Info("store opened", "path", o.Path, "lineage", p.Lineage, "generation", p.Generation,
		"revision", p.Revision, "entities", s.tree.Count(), "duration_ms", time.Since(started).Milliseconds())
	return s, nil
}

// openForWriting opens the file for writing.
func openForWriting(o Options, sealed *sealer, tree *store.Tree) (s *Store, err error) {
	s = &Store{
		o:                o,
		notify:           &store.Notifier{},
		writtenKinds:     map[string]bool{},
		tree:             tree,
		sealer:           sealed,
		commit:           (*bbolt.Tx).Commit,
		rewriteThreshold: rewriteThreshold,
	}
	s.maxInPlace = maxInPlaceChanges()
	s.codec = sync.OnceValue(spool.NewCodec)
	options := &bbolt.Options{
		Timeout:         lockTimeout,
		FreelistType:    bbolt.FreelistMapType,
		NoFreelistSync:  true,
		InitialMmapSize: mmapSize,
		NoStatistics:    true,
		OpenFile: func(name string, flag int, mode os.FileMode) (*os.File, error) {
			f, err := openNoAtime(name, flag, mode)
			s.file = f
			return f, err
		},
	}

	s.db, err = bbolt.Open(o.Path, fileMode, options)
	if errors.Is(err, syscall.ENOMEM) {
		options.InitialMmapSize = smallMmapSize
		s.db, err = bbolt.Open(o.Path, fileMode, options)
	}
	if err != nil {
		return nil, classifyOpenError(err)
	}
	return s, nil
}

// verifyAndRekey opens the file's data key, verifies the whole file, and re-encrypts it if the
// configured key differs.
func verifyAndRekey(ctx context.Context, o *Options) (s *sealer, tree *store.Tree, err error) {
	if err := viewFile(o.Path, func(b *bbolt.Tx) (err error) {
		s, err = fileSealer(b, o)
		return err
	}); err != nil {
		return nil, nil, err
	}

	tree, err = verifyPath(ctx, o.Path, s)
	if err != nil || s.usesKey(o.Key) {
		return s, tree, err
	}
	if o.Key == nil && o.PreviousKey == nil {
		return nil, nil, store.ErrKey // unreachable: an encrypted file cannot have been opened without a key
	}

	next, err := newSealer(o.Key)
	if err != nil {
		return nil, nil, err
	}

	o.Logger.Info("re-encrypting the store with a new key", "path", o.Path, "encrypted_before", s != nil, "encrypted", next != nil)
	if err := reencrypt(ctx, o, s, next); err != nil {
		return nil, nil, fmt.Errorf("change the key: %w", err)
	}
	return next, tree, nil
}

// classifyOpenError translates an error from bbolt.Open. Anything other than a lock timeout or a system
// error means that the file is damaged.
func classifyOpenError(err error) error {
	var errno syscall.Errno
	switch {
	case errors.Is(err, berrors.ErrTimeout):
		return store.ErrInUse
	case errors.As(err, &errno):
		return err
	}
	return fmt.Errorf("%w: %w", store.ErrDamaged, err)
}

// migrateAndLoadState migrates the layout if necessary and reads the in-memory state.
func (s *Store) migrateAndLoadState(ctx context.Context) error {
	migrated, err := migrate(s.db, migrations, layoutVersion)
	if err != nil {
		return err
	}

	return s.db.View(func(b *bbolt.Tx) error {
		s.staged = b.Bucket(bucketStage) != nil
		meta := b.Bucket(bucketMeta)
		h, err := decodeHead(meta.Get(keyHead))
		if err != nil {
			return err
		}
		if !bytes.Equal(meta.Get(keyCipher), s.cipherMeta()) {
			return store.ErrInUse // another process changed the key in the meantime
		}

		s.lineage = string(meta.Get(keyLineage))
		s.head.Store(&h)
		if !migrated && s.tree.Root() == h.root {
			return nil
		}

		s.tree, err = verify(ctx, b, s.sealer) // the file changed after it was verified
		return err
	})
}

// cipherMeta returns the expected value of meta/cipher.
func (s *Store) cipherMeta() []byte {
	if s.sealer == nil {
		return nil
	}
	return s.sealer.meta
}

// createStoreFile builds an empty store under a temporary name and renames it, so that the file at path is
// always complete.
func createStoreFile(path, lineage string) error {
	temporary := path + ".new"
	if err := os.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	db, err := bbolt.Open(temporary, fileMode, &bbolt.Options{Timeout: lockTimeout, NoFreelistSync: true})
	if err != nil {
		return classifyOpenError(err)
	}
	if err := db.Update(func(b *bbolt.Tx) error { return initializeStore(b, lineage) }); err != nil {
		_ = db.Close()
		return fmt.Errorf("initialize: %w", err)
	}
	if err := db.Close(); err != nil {
		return err
	}
	return atomicfile.Rename(temporary, path)
}

func createBuckets(b *bbolt.Tx) error {
	for _, name := range topBuckets {
		if _, err := b.CreateBucket(name); err != nil {
			return err
		}
	}
	return nil
}

func initializeStore(b *bbolt.Tx, lineage string) error {
	if err := createBuckets(b); err != nil {
		return err
	}
	meta := b.Bucket(bucketMeta)
	h := head{generation: 1, root: new(store.Tree).Root(), logFirst: 1}
	if err := meta.Put(keyLineage, []byte(lineage)); err != nil {
		return err
	}
	if err := meta.Put(keyVersion, binary.BigEndian.AppendUint32(nil, layoutVersion)); err != nil {
		return err
	}
	return meta.Put(keyHead, h.encode())
}
