package bulk

import (
	"bytes"
	"context"
	"errors"
	"maps"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/conflict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// pendingEntity is a declared entity that is being processed.
type pendingEntity struct {
	index       int
	text        []byte        // input JSON
	given       schema.Object // decoded input
	in          schema.Object // input with its ID and resolved references
	hasVariable bool          // the input contains "${"
	id          string
	preferredID string        // the derived ID, if it was already taken; otherwise ""
	stored      schema.Object // the entity it replaces, or nil
	out         schema.Object
	body        []byte
	err         error // why it was rejected
	// mistake is the result of checkMistakes, and contradictions are the fields that the input gives two values.
	mistake        error
	contradictions []schema.LostValue

	// hasTTL means that the document gives it a ttl. remembered is the record with the ID expiryID, or nil.
	hasTTL     bool
	expiryID   string
	remembered *consumerdata.Expiry
}

// Limits on the number and total size of the entities that are processed together.
const (
	batchSize  = 256
	batchBytes = 256 << 10
)

// processAll validates and normalizes the entities of a kind. That dominates the cost of a Replace, so
// it uses all CPUs.
func (r *replacer) processAll(ctx context.Context, k *model.Kind, entities EntitySource) error {
	var list []*pendingEntity
	size := 0
	flush := func() error {
		err := r.processBatch(ctx, k, list)
		clear(list)
		list = list[:0]
		size = 0
		if err == nil && r.truncated {
			return &ReplaceError{Failures: r.failures, Truncated: true}
		}
		return err
	}

	if err := entities.Each(k.Name, func(i int, entity []byte) error {
		list = append(list, &pendingEntity{index: i, text: bytes.Clone(entity)})
		size += len(entity)
		if len(list) < batchSize && size < batchBytes {
			return nil
		}
		return flush()
	}); err != nil {
		return err
	}
	return flush()
}

// processBatch processes a batch in parallel, except for the steps that depend on earlier entities.
func (r *replacer) processBatch(ctx context.Context, k *model.Kind, list []*pendingEntity) error {
	if err := validate.InParallel(list, func(p *pendingEntity) (err error) {
		p.given, err = schema.DecodeObject(p.text)
		p.hasVariable = bytes.Contains(p.text, []byte("${"))
		p.text = nil
		return err
	}); err != nil {
		return err
	}

	for _, p := range list {
		if err := r.addRegexSizeToTotal(k, p); err != nil {
			return err
		}
		if err := r.resolveEntity(k, p); err != nil {
			return err
		}
	}

	if err := validate.InParallel(list, func(p *pendingEntity) error {
		if p.err == nil {
			p.err = r.validateEntity(k, p)
		}
		return ctx.Err()
	}); err != nil {
		return err
	}

	for _, p := range list {
		if errors.Is(p.err, validate.ErrRetry) {
			r.needsRetry = true
			continue
		}
		if p.err == nil {
			if err := r.rememberExpiry(k, p); err != nil {
				return err
			}
			if r.skipsExpired(k, p) {
				continue
			}
		}

		if p.err == nil {
			p.err = r.review(k, p)
		}
		if p.err == nil {
			p.err = r.conflicts.Check(k, conflict.Declared{Index: p.index, Given: p.given}, p.out)
		}
		if p.err == nil {
			p.err = r.checkUnique(k, p.out, p.preferredID)
		}
		if p.err == nil {
			p.err = r.checkKeyUnique(k, p)
		}
		if p.err != nil {
			r.recordRejection(k, p.index, p.given, k.Mask(p.err, p.in)) // in has the values of partials too
			continue
		}

		if k.Name == model.Partials {
			r.partials[p.id] = p
		}
		r.noteClashes(k, p)
		r.origins.note(model.Ref{Kind: k.Name, ID: p.id}, originAt(k, p.index))
		r.reviewer.NoteDeclared(k, p.id, originAt(k, p.index), p.stored, p.out)
		if err := r.add(k, p.index, p.id, p.out, p.body); err != nil {
			return err
		}
		if err := r.addMigrationRecord(k, p); err != nil {
			return err
		}
	}
	return nil
}

// resolveEntity resolves an entity's references and ID, and loads the stored entity with that ID. It returns
// only store errors; a rejection goes in p.err.
func (r *replacer) resolveEntity(k *model.Kind, p *pendingEntity) error {
	for _, f := range k.Foreign {
		r.settleReference(f, p)
	}

	in := maps.Clone(p.given) // a shallow copy suffices
	var missing reject.UnresolvedRefs
	for _, f := range k.Foreign {
		ref := in[f.Field]
		if ref == nil {
			continue
		}
		id, ok := r.resolveReference(f.Target, ref)
		switch {
		case ok:
			in[f.Field] = schema.Object{"id": id}
		case id != "":
			p.err = reject.ForeignKeyViolation(f.Field, f.Target.Name, id)
			return nil
		default:
			member, value := describeReference(f.Target, ref)
			missing.Add(f.Field, member, value, f.Target.Name)
		}
	}
	if p.err = missing.Err(); p.err != nil {
		return nil
	}

	id := r.names[k.Name].id(p.index)
	if id == "" {
		var err error
		id, err = r.unnamedID(k, p, in)
		if err != nil || p.err != nil {
			return err
		}
	}
	if text, _ := in[k.PK].(string); in[k.PK] == nil || text != "" {
		in[k.PK] = id // the schema rejects any other value
	}

	stored, err := k.Load(r.tx, id)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	if stored != nil && !k.InWorkspace(stored, r.w.View.Workspace) {
		p.err = r.crossWorkspaceConflict(k, id, p.given, stored)
		return nil
	}

	if r.staysUntagged(k, id, in, stored) {
		delete(in, model.FieldTags)
	}

	p.in = in
	p.id = id
	p.stored = stored
	if err := r.keepExpiry(k, p, in); err != nil {
		return err
	}

	p.err = r.checkReparenting(k, p)
	if p.err == nil {
		p.in, _, p.err = r.w.Validator.ExpandInput(k, in, r.op, stored, r.findPartial)
	}
	return nil
}

// validateEntity validates and normalizes one entity, independently of the others.
func (r *replacer) validateEntity(k *model.Kind, p *pendingEntity) (err error) {
	if p.out, err = r.validateRemembered(k, p); err != nil {
		return err
	}
	if err := r.w.Validator.SettleKey(k, r.op, p.in, p.out, p.stored); err != nil {
		return err
	}
	r.w.View.SetWorkspace(k, p.out)
	r.stampNewEntity(k, p)
	if r.sync != nil && differsOnlyByDialect(k, p.out, p.stored) {
		p.out = p.stored
	}
	p.mistake = r.checkMistakes(k, p)
	p.body, err = k.Schema.Encode(p.out)
	return err
}
