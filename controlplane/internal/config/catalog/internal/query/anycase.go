package query

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// CaseIndex finds the entities whose endpoint keys have capitals, by the key in lower case. The store's own index finds
// the others. It reads a kind on first use, and then follows the change log. It is safe for concurrent use.
//
// It is not stored, because control planes of earlier releases would not keep it up to date.
type CaseIndex struct {
	Store store.Store

	mu    sync.Mutex
	kinds map[string]*foldedKeys
}

// foldedKeys is the index of one kind.
type foldedKeys struct {
	kind *model.Kind
	// at is the position that ids describes.
	at  store.Position
	ids map[model.Hash][]string
}

// Find returns the IDs of the committed entities of a workspace whose endpoint key has capitals, and equals key in lower case.
func (x *CaseIndex) Find(k *model.Kind, workspace, key string) ([]string, error) {
	x.mu.Lock()
	defer x.mu.Unlock()

	if x.kinds == nil {
		x.kinds = map[string]*foldedKeys{}
	}
	if x.kinds[k.Name] == nil {
		x.kinds[k.Name] = &foldedKeys{kind: k}
	}

	keys := x.kinds[k.Name]
	if err := x.Store.ViewCached(keys.update); err != nil {
		return nil, fmt.Errorf("index the names of %s: %w", k.Name, err)
	}
	if !k.WorkspaceScoped {
		workspace = model.DefaultWorkspace
	}
	return slices.Clone(keys.ids[model.HashOf(workspace, strings.ToLower(key))]), nil
}

func (f *foldedKeys) update(tx store.Tx) error {
	f.at = replayKind(tx, f.kind.Name, f.at, f.remove, f.add)
	if f.at == tx.Position() {
		return nil
	}

	f.at = store.Position{}
	f.ids = map[model.Hash][]string{}
	err := tx.List(f.kind.Name, "", model.NoLimit, func(id string, body []byte) bool {
		f.add(id, body)
		return true
	})
	if err == nil {
		f.at = tx.Position()
	}
	return err
}

// hashOf returns the key of an entity in ids, and whether it belongs there.
func (f *foldedKeys) hashOf(body []byte) (hash model.Hash, hasCapitals bool) {
	e := schema.Peek(body, f.kind.Schema.EndpointKey, schema.WorkspaceID)
	key := schema.GetString(e, f.kind.Schema.EndpointKey)
	lower := strings.ToLower(key)
	return model.HashOf(f.kind.Workspace(e), lower), key != lower
}

func (f *foldedKeys) add(id string, body []byte) {
	if hash, hasCapitals := f.hashOf(body); hasCapitals {
		f.ids[hash] = append(f.ids[hash], strings.Clone(id))
	}
}

func (f *foldedKeys) remove(id string, body []byte) {
	hash, _ := f.hashOf(body)
	f.ids[hash] = slices.DeleteFunc(f.ids[hash], func(other string) bool { return other == id })
	if len(f.ids[hash]) == 0 {
		delete(f.ids, hash)
	}
}
