package ops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/sluice-gateway/sluice/controlplane/internal/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// standard is a file name for standard input or output.
const standard = "-"

// Backup copies the store into a new file, or to out for "-": through the control plane
// that runs with the same prefix, which goes on, or from one that does not run. A file
// that is cut off, also by the end of ctx, is removed.
func Backup(ctx context.Context, s *settings.Settings, file string, out io.Writer) error {
	var from io.ReadCloser
	client, err := local.Dial(ctx, s.Path("prefix"))
	switch {
	case err == nil:
		defer client.Close()
		if from, err = client.Get(ctx, localBackup); err != nil {
			return fmt.Errorf("backup: %w", err)
		}
	case errors.Is(err, local.ErrNobody):
		if from, err = stoppedStore(ctx, s); err != nil {
			return fmt.Errorf("backup: %w", err)
		}
	default:
		return fmt.Errorf("backup: %w", err)
	}
	if file == standard {
		if _, err = io.Copy(out, from); err != nil {
			err = fmt.Errorf("backup: the output is incomplete: %w", err)
		}
		return errors.Join(err, from.Close())
	}
	into, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // the operator's path
	if err != nil {
		return errors.Join(fmt.Errorf("backup: %w", err), from.Close())
	}
	_, err = io.Copy(into, from)
	if err = errors.Join(err, from.Close(), into.Sync(), into.Close()); err != nil {
		return errors.Join(fmt.Errorf("backup: %w", err), os.Remove(file))
	}
	return nil
}

// stoppedStore reads a copy of the store of a control plane that does not run.
func stoppedStore(ctx context.Context, s *settings.Settings) (io.ReadCloser, error) {
	if err := state.Require(ctx, s); err != nil {
		return nil, err
	}
	opened, err := state.Open(ctx, s, nil)
	if err != nil {
		return nil, err
	}
	reader, writer := io.Pipe()
	stop := context.AfterFunc(ctx, func() { _ = reader.CloseWithError(context.Cause(ctx)) })
	done := make(chan error, 1)
	go func() {
		_, err := opened.Backup(ctx, writer)
		_ = writer.CloseWithError(err)
		done <- opened.Close()
	}()
	return closing{reader, func() error {
		stop()
		return errors.Join(reader.Close(), <-done)
	}}, nil
}

// closing is a reader with another Close.
type closing struct {
	io.Reader
	close func() error
}

// Close implements io.Closer.
func (c closing) Close() error { return c.close() }

// Restore makes a file that Backup wrote, standard input for "-", the store, with its
// generation raised, so that nodes follow it. The control plane must not run.
func Restore(ctx context.Context, s *settings.Settings, file string) error {
	prefix := s.Path("prefix")
	if err := os.MkdirAll(prefix, 0o750); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	in := os.Stdin
	if file != standard {
		var err error
		if in, err = os.Open(file); err != nil { //nolint:gosec // the operator's path
			return fmt.Errorf("restore: %w", err)
		}
		defer func() { _ = in.Close() }()
	}
	backend, err := state.Backend(s, nil)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	if _, err = backend.Restore(ctx, in); err != nil {
		return err //nolint:wrapcheck // it says what failed
	}
	if err = state.RestoreOwner(prefix); err != nil {
		return fmt.Errorf("restore: change the store's owner to the control plane's user: %w", err)
	}
	return nil
}
