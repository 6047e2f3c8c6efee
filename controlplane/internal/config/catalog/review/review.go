// Package review finds the changes that would admit requests which are denied now: those that bring back revoked
// credentials, or take requests away from a plugin that refuses them. It also notes a new CA certificate that has
// expired, and the certificate orders that a change starts. It only reads, and only warns.
package review

import (
	"context"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/denial"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Review says which changes admit requests that are denied now. Documents, rollbacks and dry runs share it.
type Review struct {
	// Revoked holds the entities that would bring back revoked access.
	Revoked map[model.Ref]Revocation
	// Notes holds, by entity, the other ways in which its change lifts a denial, and the orders that it starts. They have no secret.
	Notes map[model.Ref][]string
}

// Reviewer builds a Review. A nil value records nothing.
type Reviewer struct {
	view        *query.View
	denials     denial.Rules
	revocations *RevocationIndex
	// gained holds the entities that give a grant which no stored entity gives, by their numbers in gainers.
	gained   map[grant]uint32
	gainers  subjectList
	guards   guardChanges
	orders   orderChanges
	notes    map[model.Ref][]string
	warnings Warnings
}

// subject is a changed entity. Its Origin is zero unless a document declares it.
type subject struct {
	Origin

	ref model.Ref
	// name is its name or username, or "".
	name string
}

// New returns a reviewer for one change of the stored configuration.
func New(view *query.View, denials denial.Rules, revocations *RevocationIndex) *Reviewer {
	return &Reviewer{
		view:        view,
		denials:     denials,
		revocations: revocations,
		gained:      map[grant]uint32{},
		guards:      newGuardChanges(),
		orders:      newOrderChanges(),
		notes:       map[model.Ref][]string{},
	}
}

// newSubject names only plugins and consumers, because the name of a custom credential may be secret.
func newSubject(k *model.Kind, id string, o schema.Object) subject {
	s := subject{ref: model.Ref{Kind: k.Name, ID: id}}
	switch k.Name {
	case model.Plugins:
		s.name = schema.GetString(o, "name")
	case model.Consumers:
		s.name = schema.GetString(o, model.FieldUsername)
	}
	return s
}

// Changes reviews a complete list of changes. warn may be nil.
func (r *Reviewer) Changes(ctx context.Context, changes []store.Change, warn func(Warning)) (Review, error) {
	for _, change := range changes {
		if k := r.view.Kinds.ByName[change.Kind]; k != nil && change.Body != nil {
			before, _ := schema.DecodeObject(change.Before) // nil if it is absent
			after, _ := schema.DecodeObject(change.Body)
			r.noteWrite(k, newSubject(k, change.ID, after), before, after)
		}
	}
	for _, change := range changes {
		r.NoteChange(change.Kind, change.ID, change.Before, change.Body)
	}
	return r.Finish(ctx, warn)
}

// NoteDeclared is called for each entity of a document, before any call of NoteChange. before may be nil.
func (r *Reviewer) NoteDeclared(k *model.Kind, id string, origin Origin, before, after schema.Object) {
	r.noteWrite(k, subject{Origin: origin, ref: model.Ref{Kind: k.Name, ID: id}}, before, after)
}

// noteWrite is called for each entity that is written, before any call of NoteChange. before may be nil.
func (r *Reviewer) noteWrite(k *model.Kind, s subject, before, after schema.Object) {
	if r == nil {
		return
	}
	if grants := grantsOnlyOf(r.view.Kinds, k, after, before); len(grants) > 0 {
		number := r.gainers.add(s)
		for _, g := range grants {
			r.gained[g] = number
		}
	}
	if r.view.Kinds.GrantsAccess(k.Name) && !k.Schema.Runtime && outlivesExpiry(k, before, after) {
		r.warn(s, "lifts or postpones the credential's expiry; to keep it, give the same expires_at")
	}
	if k.Name == model.Consumers && before[model.FieldCustomID] != nil && before[model.FieldCustomID] != after[model.FieldCustomID] {
		r.warn(s, "keeps its credentials, quotas and cache entries without its former custom_id; for another customer, delete it first")
	}
	if validate.NotExpired(k, after, before) != nil {
		r.warn(s, "has expired, and verifies no client or upstream")
	}
}

// outlivesExpiry reports whether a change lets the same secret work for longer.
func outlivesExpiry(k *model.Kind, before, after schema.Object) bool {
	was, expired := schema.Expiry(before)
	if !expired || k.Identity(before) != k.Identity(after) {
		return false
	}
	is, expires := schema.Expiry(after)
	return !expires || is.After(was)
}

// NoteChange is called for each entity that changes. A nil body means absent.
func (r *Reviewer) NoteChange(kind, id string, before, after []byte) {
	for _, g := range lostGrants(r.view.Kinds, kind, before, after) {
		delete(r.gained, g) // it only moves from one entity to another
	}
	r.noteGuardChange(model.Ref{Kind: kind, ID: id}, before, after)
	r.noteOrderChange(kind, before, after)
}

// Finish passes the warnings to warn, which may be nil.
func (r *Reviewer) Finish(ctx context.Context, warn func(Warning)) (Review, error) {
	revoked, err := r.findRevocations(ctx)
	if err != nil {
		return Review{}, err
	}
	if err := r.reviewGuards(ctx); err != nil {
		return Review{}, err
	}
	if err := r.reviewOrders(ctx); err != nil {
		return Review{}, err
	}
	r.warnings.SendTo(warn)
	return Review{Revoked: revoked, Notes: r.notes}, nil
}

// note adds a note to an entity's change.
func (r *Reviewer) note(s subject, text string) { r.notes[s.ref] = append(r.notes[s.ref], text) }

// warn adds both a note and a warning. The warning stays visible even if the list of changes is long or truncated.
func (r *Reviewer) warn(s subject, text string) { r.warnOfSort(text, s, text) }

// warnOfSort is warn for a text that varies. Only the first warnings of each sort are kept.
func (r *Reviewer) warnOfSort(sort string, s subject, text string) {
	r.note(s, text)
	r.warnings.addOfSort(sort, s.warning(text))
}

// warning returns a warning that names the entity, by its place in the document if it has one.
func (s subject) warning(text string) Warning {
	if s.Kind == "" {
		text = Describe(s.ref, s.name) + ": " + text
	}
	return Warning{s.Origin, text}
}
