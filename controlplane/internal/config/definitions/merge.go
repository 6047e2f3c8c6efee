package definitions

import (
	"bytes"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// recordingLoad notes the merged changes that a check needs, because a bulk transaction cannot read them.
type recordingLoad struct {
	store.BulkTx

	// merged holds the new bodies by kind and ID, and nil for a deletion.
	merged map[string]map[string][]byte
}

// Merge implements store.BulkTx. The kinds arrive in alphabetical order, so the definitions precede the configs.
func (l *recordingLoad) Merge(
	scope store.MergeScope, keep func(kind, id string, body []byte) (bool, error), changed func(kind, id string, before, after []byte) error,
) error {
	return l.BulkTx.Merge(scope, keep, func(kind, id string, before, after []byte) error {
		if entity.DefinesPlugins(kind) || (kind == "plugins" && len(l.merged) > 0) {
			if l.merged[kind] == nil {
				l.merged[kind] = map[string][]byte{}
			}
			l.merged[kind][strings.Clone(id)] = bytes.Clone(after)
		}
		return changed(kind, id, before, after)
	})
}

// mergedView is a transaction whose List has what a Merge has changed. It lists whole kinds only, in no order.
type mergedView struct {
	store.Tx

	merged map[string]map[string][]byte
}

// List implements store.Tx.
func (v mergedView) List(kind, after string, limit int, fn func(id string, body []byte) bool) error {
	for id, body := range v.merged[kind] {
		if body != nil && !fn(id, body) {
			return nil
		}
	}
	return v.Tx.List(kind, after, limit, func(id string, body []byte) bool {
		_, isMerged := v.merged[kind][id]
		return isMerged || fn(id, body)
	})
}
