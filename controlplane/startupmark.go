package controlplane

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// metaStartupFile marks a store whose configuration comes from a startup file, so that any version of the file may replace it.
// A load of the file sets the mark, and a process that accepts other writes removes it.
const metaStartupFile = "startup_file"

// chooseDatabase ends the refusal of a startup file that only implies database = off.
const chooseDatabase = "set database = off to run from the file and delete all that it lacks, or database = postgres to run from the store and ignore the file"

// acceptStartupFile ends the transaction that loads the startup file. It refuses a deletion that nobody has asked for, and marks the store.
//
// For example, database is not set, and the file lacks a stored consumer:
//   - An operator has added the consumer with the Admin API. The load is refused.
//   - The last start has loaded a file with that consumer, or the last write was an apply of one. The consumer is deleted.
func (c *ControlPlane) acceptStartupFile(tx store.WriteTx, loaded bulk.DeclareResult, deleted deletions) error {
	marked, err := hasStartupMark(tx)
	if marked || err != nil {
		return err
	}

	if c.s.ImpliesNoDatabase() && loaded.Deleted > 0 {
		replaced, err := c.revisions.EndsInReplacement(tx, loaded.Workspace)
		if err != nil {
			return fmt.Errorf("read the history: %w", err)
		}
		if !replaced {
			return fmt.Errorf("the file would delete entities from a store that has other writes (%s); %s", deleted, chooseDatabase)
		}
	}
	return tx.SetMeta(metaStartupFile, []byte("1"))
}

// removeStartupMark removes the mark if this process accepts writes. It only reads a store that has none.
func (c *ControlPlane) removeStartupMark(ctx context.Context) error {
	if c.s.String("database") == "off" {
		return nil
	}

	var marked bool
	err := c.store.ViewCached(func(tx store.Tx) (err error) {
		marked, err = hasStartupMark(tx)
		return err
	})
	if !marked || err != nil {
		return err
	}

	_, err = c.store.Update(ctx, store.Info{Summary: "leave the startup file"}, func(tx store.WriteTx) error { return tx.SetMeta(metaStartupFile, nil) })
	if err != nil {
		return fmt.Errorf("record that the store no longer follows a startup file: %w", err)
	}
	return nil
}

func hasStartupMark(tx store.Tx) (bool, error) {
	_, err := tx.Meta(metaStartupFile)
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}
