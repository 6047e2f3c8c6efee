package bulk

import (
	"reflect"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/conflict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file refuses what a document cannot have been meant to say, unless a gateway already serves it.

// copiesGateway reports whether a document brings the entities of another gateway: it is a migration, or a dump whose
// scope is empty.
func (r *replacer) copiesGateway() bool {
	if r.isMigration {
		return true
	}
	hasStored := func(k *model.Kind) bool { return !k.Local && k.WorkspaceScoped && !k.Schema.Runtime && r.mayDelete(k) }
	return r.isDump && !slices.ContainsFunc(r.w.View.Kinds.All, hasStored)
}

// checkMistakes is safe for concurrent use. The mistakes that it lets pass are listed as problems.
func (r *replacer) checkMistakes(k *model.Kind, p *pendingEntity) error {
	if r.isCopy || reflect.DeepEqual(p.out, p.stored) {
		return nil
	}
	return r.w.Validator.Mistakes(k, p.in, p.out, p.stored)
}

// checkContradictions rejects an entity that gives a field two values. It only warns if the field keeps its stored value.
func (r *replacer) checkContradictions(k *model.Kind, p *pendingEntity) error {
	at := originAt(k, p.index)
	if lost, found := r.contradictions[at]; found {
		p.contradictions = append(p.contradictions, lost)
	}

	for _, lost := range p.contradictions {
		if !r.isCopy && validate.IsSetAnew(k, lost.Path, p.out, p.stored) {
			return schema.Violate(lost.Path, lost.Reason)
		}
		r.warnings.Add(at, "%s: %s", lost.Path, lost.Reason)
	}
	return nil
}

// suspect is a declared entity that may clash with others. given is its input as JSON, which takes less memory.
type suspect struct {
	k       *model.Kind
	index   int
	given   []byte
	verdict reject.Verdict
}

// noteClashes records an accepted entity for checkClashes.
func (r *replacer) noteClashes(k *model.Kind, p *pendingEntity) {
	if r.isCopy {
		return
	}
	if verdict := r.clashes.Note(k.Name, p.out, p.stored); verdict != nil {
		given, _ := schema.EncodeJSON(p.given) // it was decoded from JSON
		r.suspects = append(r.suspects, suspect{k, p.index, given, verdict})
	}
}

// checkClashes rejects the entities that make a mistake together with others, once all are known.
func (r *replacer) checkClashes() error {
	for _, s := range r.suspects {
		m, err := s.verdict()
		if err != nil {
			return err
		}
		if m != nil {
			given, _ := schema.DecodeObject(s.given) // noteClashes has encoded it
			r.recordRejection(s.k, s.index, given, m.Violation())
		}
	}
	r.suspects = nil
	r.clashes = nil
	return nil
}

// checkScopes rejects the plugins whose route and service exclude each other, once all routes are known.
func (r *replacer) checkScopes() error {
	if r.isCopy {
		return nil
	}
	k := r.kinds.ByName[model.Plugins]
	return r.conflicts.CheckScopes(func(p conflict.Declared, err error) { r.recordRejection(k, p.Index, p.Given, err) })
}
