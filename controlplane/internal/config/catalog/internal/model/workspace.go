package model

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// smallWorkspaceDivisor defines a small workspace: it has at most that fraction of a kind's entities. For a larger one,
// reading the kind in order is faster than seeking each entity.
const smallWorkspaceDivisor = 8

// ListCandidates calls fn in ID order for the entities that may be in a workspace, until fn returns false. fn gets
// those of other workspaces too if the workspace is large, or is the default one, which has no index.
func (k *Kind) ListCandidates(tx store.Tx, workspace string, fn func(id string, body []byte) bool) error {
	if workspace == DefaultWorkspace || !k.WorkspaceScoped {
		return tx.List(k.Name, "", NoLimit, fn)
	}
	total, err := tx.Count(k.Name)
	if err != nil {
		return err
	}

	var ids []string
	limit := total/smallWorkspaceDivisor + 1
	err = tx.Scan(WorkspaceIndex(k.Name), workspace, "", limit, func(id string) bool {
		ids = append(ids, id)
		return true
	})
	if err != nil {
		return err
	}
	if len(ids) == limit {
		return tx.List(k.Name, "", NoLimit, fn)
	}

	for _, id := range ids {
		body, err := tx.Get(k.Name, id)
		if err != nil || !fn(id, body) {
			return err
		}
	}
	return nil
}
