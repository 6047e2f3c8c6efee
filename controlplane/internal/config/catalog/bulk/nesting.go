package bulk

import (
	"cmp"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file handles an entity that names another entity in two ways.

// Parent is the entity under which another one is nested.
type Parent struct {
	Reference schema.Object
	// Name is the value of its endpoint key, or "".
	Name string
}

// applyParent returns the reference that counts for a foreign field of the entity at index. That is the entity's
// own, unless it names nothing and the entity is nested.
func (r *replacer) applyParent(f model.Reference, index int, own any) (reference any, isStale bool) {
	parent, isNested := r.parents[review.Origin{Kind: f.Kind.Name, Index: index, Field: f.Field}]
	if !isNested || describeWritten(f.Target, own) == "" { // a malformed reference stays an error
		return own, false
	}
	if _, found := r.resolveReference(f.Target, own); found {
		return own, false
	}
	return parent.Reference, true
}

// settleReference replaces a stale reference of an entity with its parent, and notes a reference that disagrees
// with the parent or with itself.
func (r *replacer) settleReference(f model.Reference, p *pendingEntity) {
	own := p.given[f.Field]
	members, _ := own.(schema.Object)
	parent, isNested := r.parents[review.Origin{Kind: f.Kind.Name, Index: p.index, Field: f.Field}]
	if !isNested && len(members) < 2 {
		return
	}

	at := originAt(f.Kind, p.index)
	outer := describeWritten(f.Target, parent.Reference)
	if parent.Name != "" {
		outer = f.Target.DescribeMember(f.Target.Schema.EndpointKey, parent.Name)
	}

	if reference, isStale := r.applyParent(f, p.index, own); isStale {
		p.given[f.Field] = reference
		const format = "%s: nothing has %s, so the entry's parent with %s wins. Remove this field"
		r.warnings.Add(at, format, f.Field, describeWritten(f.Target, own), outer)
		return
	}

	reason := f.Target.Contradiction(own, func(field, value string) string {
		other, _ := r.resolveReference(f.Target, schema.Object{field: value})
		return other
	})

	id, _ := r.resolveReference(f.Target, own)
	if parentID, _ := r.resolveReference(f.Target, parent.Reference); isNested && parentID != id {
		reason = fmt.Sprintf(
			"has %s, but the entry is nested under the one with %s; remove this field, or move the entry",
			describeWritten(f.Target, own),
			outer,
		)
	}
	if reason != "" {
		p.contradictions = append(p.contradictions, schema.LostValue{Path: f.Field, Reason: reason, Contradicted: true})
	}
}

// describeWritten returns the member by which a reference is resolved, for a message, or "" if it is malformed.
func describeWritten(target *model.Kind, reference any) string {
	switch reference := reference.(type) {
	case string:
		if uuids.IsValid(reference) {
			return target.DescribeMember(target.PK, reference)
		}
		return target.DescribeMember(cmp.Or(target.Schema.EndpointKey, target.PK), reference)
	case schema.Object:
		if id, given := reference["id"].(string); given {
			return target.DescribeMember(target.PK, id)
		}
		if member, value := describeReference(target, reference); value != "" {
			return target.DescribeMember(member, value)
		}
	}
	return ""
}
