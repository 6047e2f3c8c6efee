package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// metaStartupFile holds the startupMarks.
const metaStartupFile = "startup_file"

// startupMarks has, by the ID of a workspace, a revision at which its configuration came from a startup file. Any version of
// the file may replace that. A mark says nothing of later revisions, which another control plane or release may have written.
type startupMarks map[string]uint64

// errOtherWrites refuses a startup file that only implies database = off.
var errOtherWrites = errors.New("the file would delete entities from a store that has other writes")

// chooseDatabase ends the message of such a refusal.
const chooseDatabase = "set database = off to run from the file and delete all that it lacks, or database = postgres to run from the store and ignore the file"

// acceptDocument ends each transaction that loads a document into a gateway with a startup file. It refuses a deletion by that file
// which nobody has asked for, and marks the workspace.
//
// For example, database is not set, and the file lacks a stored consumer:
//   - An operator has added the consumer with POST /consumers. The load is refused.
//   - The last start has loaded a file with that consumer, or the last write was an apply of one. The consumer is deleted.
func (c *ControlPlane) acceptDocument(ctx context.Context, tx store.WriteTx, loaded bulk.DeclareResult) error {
	marks, err := readStartupMarks(tx)
	if err != nil {
		return err
	}
	since, marked := marks[loaded.Workspace]
	changes := loaded.Tally != bulk.Tally{}
	isStartupFile := bulk.IsStartupFile(ctx)

	hasOtherWrites := false
	_, isOwn := c.startup.ownWorkspaces.Load(loaded.Workspace)
	if !isOwn && !c.o.ranFromFile {
		hasOtherWrites, err = c.revisions.HasOtherWrites(tx, loaded.Workspace, since, marked)
		if err != nil {
			return fmt.Errorf("read the history: %w", err)
		}
	}

	switch {
	case hasOtherWrites && !isStartupFile: // a posted document may be partial, so it only carries a mark forward
		return nil
	case hasOtherWrites && loaded.Deleted > 0 && c.s.ImpliesNoDatabase():
		return errOtherWrites
	}

	if isStartupFile && !state.Shared(c.s) {
		c.startup.ownWorkspaces.Store(loaded.Workspace, true)
	}
	if marked && !hasOtherWrites && !changes { // a restart must work on a full disk
		return nil
	}

	marks[loaded.Workspace] = tx.Position().Revision
	if changes {
		marks[loaded.Workspace]++
	}
	value, err := json.Marshal(marks)
	if err != nil {
		return err
	}
	return tx.SetMeta(metaStartupFile, value)
}

func readStartupMarks(tx store.Tx) (startupMarks, error) {
	marks := startupMarks{}
	value, err := tx.Meta(metaStartupFile)
	if err == nil {
		err = json.Unmarshal(value, &marks)
	}
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return nil, fmt.Errorf("read the marks of the startup file: %w", err)
	}
	return marks, nil
}
