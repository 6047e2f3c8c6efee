package plan

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"
)

// maxChangedSecrets bounds the result of Plan.ChangedSecrets.
const maxChangedSecrets = 100

// ChangedSecret is a vault reference of an entity that does not get the secret's bytes, because entities are JSON.
type ChangedSecret struct {
	Kind string `json:"kind"`
	ID   string `json:"id"`
	// Reference is without its options, which can have credentials.
	Reference string `json:"reference"`
}

// ChangedSecrets returns the first references whose secrets are not UTF-8. The caller must not modify the result.
func (p *Plan) ChangedSecrets() []ChangedSecret { return p.changedSecrets }

// noteIfChanged records a reference whose secret has invalid bytes, or the U+FFFD with which a vault's JSON has
// already replaced them.
func (s *entityWithReferences) noteIfChanged(reference, secret string) {
	if !strings.ContainsRune(secret, utf8.RuneError) {
		return
	}
	if start, _, hasOptions := strings.Cut(reference, "?"); hasOptions {
		reference = start + "}"
	}
	if !slices.Contains(s.changed, reference) {
		s.changed = append(s.changed, reference)
	}
}

func listChangedSecrets(entities map[string]*entityWithReferences) (list []ChangedSecret) {
	for _, s := range entities {
		for _, reference := range s.changed {
			list = append(list, ChangedSecret{Kind: s.change.Kind, ID: s.change.ID, Reference: reference})
		}
	}
	slices.SortFunc(list, func(a, b ChangedSecret) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Reference, b.Reference))
	})
	return slices.Clone(list[:min(len(list), maxChangedSecrets)])
}
