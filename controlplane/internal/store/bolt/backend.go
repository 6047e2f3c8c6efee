package bolt

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Backend implements store.Backend for a file.
type Backend Options

// Open implements store.Backend.
func (b Backend) Open(ctx context.Context) (store.Store, error) {
	s, err := Open(ctx, Options(b))
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Exists implements store.Backend.
func (b Backend) Exists(context.Context) (bool, error) {
	_, err := os.Stat(b.Path)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Restore implements store.Backend.
func (b Backend) Restore(ctx context.Context, backup io.Reader, edits ...store.Edit) (store.Position, error) {
	return Restore(ctx, backup, Options(b), edits...)
}

// Verify implements store.Backend.
func (b Backend) Verify(ctx context.Context, extra store.Check) (*store.Report, error) {
	return Verify(ctx, Options(b), extra)
}

// String implements store.Backend.
func (b Backend) String() string { return b.Path }
