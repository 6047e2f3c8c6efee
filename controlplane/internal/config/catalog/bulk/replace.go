package bulk

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/conflict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Replace validates a declaration and writes it to tx. It calls changed for each entity that
// changes. reviewer is nil except in a preview.
func (w *Workspace) Replace(
	ctx context.Context,
	tx store.BulkTx,
	d *Declaration,
	reviewer *review.Reviewer,
	changed func(kind, id string, before, after []byte) error,
) error {
	r := &replacer{
		selector:    newSelector(ctx, w, tx, d.Selection),
		tx:          tx,
		op:          d.op(),
		isMigration: d.Migration,
		names:       map[string]*nameIndex{},
		added:       map[string]bool{},
		listsSNIs:   map[string]bool{},
		repeats:     map[model.Hash]int{},
		partials:    map[string]*pendingEntity{},
		neededBy:    map[model.Ref]model.Ref{},
		origins:     OriginsOf(ctx),
		inventedIDs: d.InventedIDs,
		parents:     d.Parents,
		copiedIDs:   map[string]bool{},
		creates:     map[*model.Kind]bool{},
		hasStored:   map[*model.Kind]bool{},
		reviewer:    reviewer,
		listedSNIs:  map[string][]string{},
		expiries:    map[string]bool{},
		began:       time.Now(),
	}

	r.isMerge = d.Merge
	r.isDump = (d.Stored || d.KeepExistingIDs) && !d.Migration
	r.isStartupFile = IsStartupFile(ctx)
	r.contradictions = d.Contradictions
	r.isSoleFile = r.isStartupFile || (d.Sole && !r.keepsStored())
	if d.KeepExistingIDs && !r.isSoleFile {
		if err := r.findBindingIDs(ctx, d); err != nil {
			return err
		}
	}

	r.rememberHashes = w.Hashes != nil && ctx.Value(rememberKey{}) != nil
	r.conflicts = conflict.Document{
		View:             w.View,
		Tx:               tx,
		KeepsStored:      r.keepsStored(),
		IsReplaced:       r.isReplaced,
		HasRouteChildren: d.Entities.Len(model.RouteBackends)+d.Entities.Len(model.RouteMirrors) > 0,
	}

	r.clashes = w.Validator.Clashes(r.conflicts.Retained())

	var kinds []string
	for _, k := range w.View.Kinds.All {
		if k.Local {
			continue
		}
		kinds = append(kinds, k.Name)
		if err := r.selectStored(ctx, k); err != nil {
			return err
		}
		if err := r.assignIDs(ctx, k, d.Entities); err != nil {
			return err
		}
		if err := r.keepReserved(k); err != nil {
			return err
		}
	}

	r.isCopy = r.copiesGateway()

	// Process the kinds with expensive validation first, because they may force a retry of the
	// transaction.
	for _, first := range []bool{true, false} {
		for _, k := range w.View.Kinds.All {
			if k.Local {
				continue
			}
			goesFirst := validate.MayBeExpensive(k) || k.Name == model.Partials // plugins need their partials
			if goesFirst != first {
				continue
			}
			if err := r.processAll(ctx, k, d.Entities); err != nil {
				return err
			}
		}
		if r.needsRetry {
			return validate.ErrRetry
		}
	}

	if err := r.refreshRetained(); err != nil {
		return err
	}
	if err := r.checkDeferredOrderings(ctx); err != nil {
		return err
	}
	if err := r.checkScopes(); err != nil {
		return err
	}
	if err := r.checkClashes(); err != nil {
		return err
	}
	if len(r.failures) > 0 {
		return &ReplaceError{Failures: r.failures, Truncated: r.truncated}
	}
	if err := r.checkProtocols(); err != nil {
		return err
	}
	if err := r.cascadeSelection(); err != nil {
		return err
	}
	if err := r.forgetExpiries(); err != nil {
		return err
	}

	r.warnings.SendTo(d.Warn)
	if r.origins == nil && r.reviewer == nil {
		d.Entities.Done()
	}

	if r.keepsStored() {
		kinds = slices.DeleteFunc(kinds, func(kind string) bool { return !r.added[kind] && len(r.selected[w.View.Kinds.ByName[kind]]) == 0 })
	}
	if r.sync != nil {
		return r.mergeSync(kinds, changed)
	}
	return r.merge(kinds, changed)
}

// replacer holds the state of one Replace.
type replacer struct {
	selector

	tx      store.BulkTx
	op      schema.Op
	origins *Origins
	began   time.Time
	// rememberHashes is set by RememberHashes.
	rememberHashes bool
	// isDump means that the document says that a gateway exported it.
	isDump bool
	// isStartupFile is set by ForStartupFile.
	isStartupFile bool
	// isSoleFile means that the document is a startup file, or replaces a DB-less configuration. A new entity's ID
	// then depends on the document alone.
	isSoleFile bool
	// bindingIDs is the result of findBindingIDs, or nil if all declared IDs bind.
	bindingIDs map[string]bool
	// inventedIDs is Declaration.InventedIDs. copiedIDs holds the declared IDs that another workspace has.
	inventedIDs, copiedIDs map[string]bool
	// parents is Declaration.Parents.
	parents map[review.Origin]Parent
	// contradictions is Declaration.Contradictions.
	contradictions map[review.Origin]schema.LostValue
	// isCopy is the result of copiesGateway.
	isCopy bool
	// creates is the set of kinds of which the document has a new entity.
	creates map[*model.Kind]bool
	moves   routeMoves
	// hasStored caches the results of mayDelete.
	hasStored map[*model.Kind]bool
	reviewer  *review.Reviewer
	// isMigration is Declaration.Migration.
	isMigration bool
	// migrationRecords are written, but do not count as changes.
	migrationRecords []model.Ref
	// expiries is the set of IDs that rememberExpiry has handled.
	expiries map[string]bool
	// names indexes the declared entities by kind.
	names    map[string]*nameIndex
	keys     conflict.KeyFinder
	failures []Failure
	// failedBytes is the total size of the entities and errors in failures.
	// truncated is set once a failure is left out of the list.
	failedBytes int
	truncated   bool
	// partials holds the document's valid partials by ID.
	partials  map[string]*pendingEntity
	conflicts conflict.Document
	clashes   reject.Clashes
	suspects  []suspect
	// listedSNIs holds, for each declared SNI, the IDs of the certificates that list it.
	listedSNIs map[string][]string
	// neededBy maps an entity that must not be deleted to a declared entity that refers to it.
	neededBy map[model.Ref]model.Ref
	// repeats holds the next counter for deriving the IDs of identical unnamed entities.
	repeats map[model.Hash]int
	// regexExcess is the number of instructions by which the regular expressions seen so far exceed
	// their per-entity allowance.
	regexExcess int
	// combinationExcess is the same for the combinations that the routes seen so far add.
	combinationExcess int
	// needsRetry means that some entities must be validated outside the transaction.
	needsRetry bool
	// added is the set of kinds for which an entity was added.
	// listsSNIs is the set of IDs of the certificates that list their SNIs.
	added, listsSNIs map[string]bool
}

// add adds a processed entity to the transaction. index is its position in the input.
func (r *replacer) add(k *model.Kind, index int, id string, o schema.Object, body []byte) error {
	r.added[k.Name] = true
	if len(r.failures) == 0 { // nothing is written after a failure
		indexes, err := k.Indexes(o)
		if err != nil {
			return err
		}
		if err := r.tx.Add(k.Name, id, body, indexes); err != nil {
			return &store.EntityError{Kind: k.Name, ID: id, Err: err}
		}
	}
	return r.afterDeclared(k, index, id, o)
}

// afterDeclared adds the records that derive from an entity, and notes what later checks need of it, because the
// transaction cannot read what it wrote.
func (r *replacer) afterDeclared(k *model.Kind, index int, id string, o schema.Object) error {
	switch k.Name {
	case model.Certificates:
		return r.addSNIs(k, index, o)
	case model.Plugins:
		r.keepPluginCAs(k, id, o)
	case model.Routes:
		r.conflicts.RecordRoute(id, o)
	case model.SNIs:
		r.compareListedSNI(k, index, o)
	}
	return nil
}

// keepPluginCAs prevents the deletion of the CA certificates that a plugin lists.
func (r *replacer) keepPluginCAs(k *model.Kind, id string, o schema.Object) {
	for _, ca := range model.LinkedIDs(schema.Get(o, model.PathPluginCAs)) {
		r.neededBy[model.Ref{Kind: model.CACertificates, ID: ca}] = model.Ref{Kind: k.Name, ID: id}
	}
}

// keepUndeclared reports whether a stored entity that the document does not declare is kept. Entities
// of other workspaces are always kept.
func (r *replacer) keepUndeclared(kind, id string, body []byte) (bool, error) {
	k := r.kinds.ByName[kind]
	owned, err := r.w.isReplaceableEntity(k, body)
	if err != nil || !owned || r.isRetained(k, id, body) {
		return true, err
	}
	if by, needed := r.neededBy[model.Ref{Kind: kind, ID: id}]; needed {
		return false, &store.EntityError{Kind: by.Kind, ID: by.ID, Err: reject.StillReferenced(k.Name, id, by.Kind, by.ID)}
	}
	return false, r.w.checkOtherWorkspaceRefs(r.tx, k, id)
}

// isRetained reports whether a stored entity of this workspace is kept although the document does not
// declare it. A merge keeps all entities, and a Selection the unselected ones. A full replace keeps those
// of the Kubernetes controller, and those written by data planes if everything they reference remains.
func (r *replacer) isRetained(k *model.Kind, id string, body []byte) bool {
	if r.keepsStored() {
		return !r.selected[k][id]
	}
	if r.w.ProtectManaged && managed.Is(body) {
		return true
	}

	isInSource := r.isMigration && !k.Schema.NotExported // such as an OAuth token that Kong has revoked
	if !k.Schema.Runtime || isInSource {
		return false
	}

	o, err := k.Schema.Decode(body)
	if err != nil {
		return false
	}

	for _, ref := range k.Foreign {
		if id := model.RefID(o, ref.Field); id != "" && !r.names[ref.Target.Name].isProcessed(id) && !r.w.isProtected(r.tx, ref.Target.Name, id) {
			return false
		}
	}
	return true
}
