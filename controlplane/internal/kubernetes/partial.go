package kubernetes

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// hashesPerWrite bounds the password hashes that one partial write compares.
const hashesPerWrite = 10

// missingLists holds the namespaces in which a kind was not listed yet. "" stands for all.
type missingLists map[*graph.Kind][]string

func (m missingLists) has(kind *graph.Kind, namespace string) bool {
	return slices.Contains(m[kind], "") || slices.Contains(m[kind], namespace)
}

// hides reports whether a unit may have missed something in a read; see graph.Unit.Reads. Searches for
// a consumer find either grants or rivals for a name, and the store refuses a name that is taken.
func (m missingLists) hides(read graph.Ref) bool {
	if read.Name.Name == "" {
		return read.Kind == kinds.ReferenceGrant.Kind && len(m[read.Kind]) > 0
	}
	return m.has(read.Kind, read.Name.Namespace)
}

// partialWriter writes what cannot wait while a list is missing: the targets of stored upstreams and the
// credentials of stored consumers. It writes nothing else, because an object that was not listed, such as
// a global plugin or a BackendTLSPolicy, can protect a route that does not name it.
type partialWriter struct {
	*writer
	// compared holds the version of each entity that was last compared with the store.
	compared map[catalog.Ref]digest
}

// parentField returns the field that refers to the upstream or consumer of a kind's entities, or "" if
// the kind must wait for all lists.
func (p *partialWriter) parentField(kind string) string {
	if kind == "targets" {
		return "upstream"
	}
	if def := p.validator.Kinds.ByKind(kind); def != nil && p.validator.Catalog.GrantsAccess(kind) && def.Schema.Field("consumer") != nil {
		return "consumer"
	}
	return ""
}

// write stores the difference in one transaction. It reports whether password hashes remain to be compared.
func (p *partialWriter) write(ctx context.Context, missing missingLists) (more bool, err error) {
	p.translate()
	clear(p.dirty)
	p.ownRevisions = map[uint64]bool{} // apply records them, but only complete writes check for foreign changes
	parents, children, err := p.readStored(ctx, missing)
	if err != nil {
		return false, err
	}

	stale := maps.Clone(children)
	var changes []*change
	for _, u := range p.units {
		for _, e := range u.Output.Entities {
			if field := p.parentField(e.Kind); field == "" || !parents[referencedID(e.Fields[field])] {
				continue
			}
			c := p.newChange(u, e)
			delete(stale, c.ref())
			if p.compared[c.ref()] != c.digest {
				changes = append(changes, c)
			}
		}
	}
	if changes, more, err = p.compare(ctx, changes); err != nil {
		return false, err
	}

	for accepted := slices.Clone(changes); ; {
		_, rejected, err := p.apply(ctx, accepted, slices.Collect(maps.Keys(stale)), 0)
		if err != nil {
			return false, err
		}
		if len(rejected) == 0 {
			break
		}

		// A credential whose new value is refused must not keep its old one.
		before := len(accepted)
		for _, r := range rejected {
			accepted = slices.DeleteFunc(accepted, func(c *change) bool { return c.ref() == r.Ref })
			if children[r.Ref] {
				stale[r.Ref] = true
			}
		}
		if len(accepted) == before {
			return false, rejected[0].Err
		}
	}

	maps.DeleteFunc(p.compared, func(ref catalog.Ref, _ digest) bool { return stale[ref] })
	for _, c := range changes {
		p.compared[c.ref()] = c.digest
	}
	return more, nil
}

// compare prepares the changes. It leaves out those with a password hash beyond hashesPerWrite, and
// reports whether there were any.
func (p *partialWriter) compare(ctx context.Context, changes []*change) (compared []*change, more bool, err error) {
	if err := p.prepare(ctx, changes, map[digest]*change{}, true); err != nil {
		return nil, false, err
	}

	var hashed []*change
	for _, c := range changes {
		if c.unverified {
			c.same = false
			c.unverified = false
			hashed = append(hashed, c)
		} else {
			compared = append(compared, c)
		}
	}

	// Passwords that were seen to change go first.
	changed := func(c *change) int {
		if p.compared[c.ref()] != (digest{}) {
			return 1
		}
		return 0
	}
	slices.SortFunc(hashed, func(a, b *change) int { return changed(b) - changed(a) })
	now := hashed[:min(len(hashed), hashesPerWrite)]
	err = p.prepare(ctx, now, map[digest]*change{}, false)
	return append(compared, now...), len(now) < len(hashed), err
}

// readStored returns the IDs of the stored upstreams and consumers that no missing list affects, and
// their stored targets and credentials.
func (p *partialWriter) readStored(ctx context.Context, missing missingLists) (parents map[string]bool, children map[catalog.Ref]bool, err error) {
	translated := map[string]bool{}
	uncertain := map[managed.Source]bool{}
	for _, u := range p.units {
		for _, e := range u.Output.Entities {
			translated[e.ID] = true
			// A route that was not listed can make a consumer's plugins seem to conflict.
			if e.Kind == "plugins" && e.Fields["name"] == "request-termination" && storedIn(p.store)(e.Kind, e.ID) == nil {
				uncertain[sourceOf(u)] = true
			}
		}
	}

	unloaded := p.unloaded()
	isHidden := func(read graph.Ref) bool { return unloaded[read] || missing.hides(read) }
	for u := range p.graph.Units() {
		if u.Source.Kind == kinds.KongConsumer.Kind && u.Reads(isHidden) {
			uncertain[sourceOf(u)] = true
		}
	}

	parents = map[string]bool{}
	children = map[catalog.Ref]bool{}
	parentOf := map[catalog.Ref]string{}
	err = p.store.View(ctx, func(tx store.Tx) error {
		refs, err := p.validator.Catalog.ListManaged(tx)
		if err != nil {
			return err
		}

		for _, ref := range refs {
			field := p.parentField(ref.Kind)
			if field == "" && ref.Kind != "upstreams" && ref.Kind != "consumers" {
				continue
			}

			body, err := tx.Get(ref.Kind, ref.ID)
			if err != nil {
				return err
			}
			switch source, _ := managed.SourceOf(body); ref.Kind {
			case "upstreams": // one that is not translated may belong to a route that was not listed
				parents[ref.ID] = translated[ref.ID] &&
					!missing.has(kinds.Service.Kind, source.Namespace) && !missing.has(kinds.EndpointSlice.Kind, source.Namespace)
			case "consumers":
				parents[ref.ID] = source.Kind == kinds.KongConsumer.Name && !missing.has(kinds.KongConsumer.Kind, source.Namespace) && !uncertain[source]
			default:
				var fields map[string]any
				if json.Unmarshal(body, &fields) == nil {
					parentOf[ref] = referencedID(fields[field])
				}
			}
		}
		return nil
	})

	for ref, parent := range parentOf {
		if parents[parent] {
			children[ref] = true
		}
	}
	return parents, children, err
}

// referencedID returns the ID in the value of a foreign field.
func referencedID(value any) string {
	reference, _ := value.(map[string]any)
	id, _ := reference["id"].(string)
	return id
}
