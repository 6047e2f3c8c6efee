package isolation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/flow"
)

// limits decides which entities a workspace's tenants may write. The others are reserved for operators.
type limits struct {
	// vaults are the prefixes of the workspace's vaults.
	vaults []string
}

// checkUnreserved rejects the change or deletion of a stored entity that a tenant could not create again.
func (l *limits) checkUnreserved(s *schema.Schema, stored schema.Object) error {
	if isCredential := s.Name != kindPlugins && stored["consumer"] != nil; isCredential {
		return nil // a tenant can always revoke access
	}
	err := l.checkFields(s, stored)
	if s.Name == entity.SNIs.Kind() && stored["name"] == "*" {
		err = &Error{Field: "name", Reason: msgDefaultCertificate}
	}
	if refused, ok := errors.AsType[*Error](err); ok {
		refused.Reason = fmt.Sprintf("%s, so only an operator can change or delete %s",
			strings.TrimSuffix(refused.Reason, msgNeedsOperatorRole), describeStored(s, stored))
	}
	return err
}

func describeStored(s *schema.Schema, o schema.Object) string {
	return describe(entityKey{s.Name, schema.GetString(o, "id")}, schema.GetString(o, "name"))
}

// DescribeReserved names a stored entity if only an operator could have written it, and returns ""
// otherwise. vaults are the prefixes of its workspace's vaults.
func DescribeReserved(s *schema.Schema, o schema.Object, vaults []string) string {
	l := limits{vaults}
	if l.checkUnreserved(s, o) == nil {
		return ""
	}
	return describeStored(s, o)
}

// risk is a way in which an entity can reveal the secret of an operator's plugin, or keep the plugin from running.
type risk struct {
	plugin *member
	effect string
	// state holds what matters of the entity, so that a change to it makes a new risk.
	state string
}

// The effects of risks, as verbs between the entity and the plugin.
const (
	receives  = "receive the secret of"
	reveals   = "be able to reveal the secret of"
	overrides = "override"
	precedes  = "move a plugin ahead of"
	avoids    = "send requests past"
)

// risks maps each risk to an entity that causes it.
type risks map[risk]*member

func (w *Workspace) risks() risks {
	t := w.topology()
	found := risks{}
	for _, p := range w.members[kindPlugins] {
		if p.reserved {
			t.findExposures(p, found)
			t.findOverrides(p, found)
		}
	}
	t.findReorderings(found)
	return found
}

// Threats names the entities that weaken an operator's plugin, in no order and with repeats.
type Threats struct {
	// Exposing lists the entities that receive or can reveal the plugin's secret. Overriding lists those that run
	// in the plugin's place or ahead of it.
	Exposing, Overriding []string
}

// Threats returns the threats to the operator's plugins, by plugin ID.
func (w *Workspace) Threats() map[string]Threats {
	byPlugin := map[string]Threats{}
	for r, m := range w.risks() {
		t := byPlugin[r.plugin.id]
		if r.effect == receives || r.effect == reveals {
			t.Exposing = append(t.Exposing, m.String())
		} else {
			t.Overriding = append(t.Overriding, m.String())
		}
		byPlugin[r.plugin.id] = t
	}
	return byPlugin
}

// checkRisks rejects changes that add a risk. Those that an operator or an earlier release stored may stay.
func (in *confinement) checkRisks() error {
	if !in.isCallerConfined() {
		return nil
	}

	changes := slices.DeleteFunc(slices.Clone(in.changes), func(c *change) bool { return !Shapes(c.kind) || slices.Equal(c.before, c.after) })
	if len(changes) == 0 {
		return nil
	}
	if err := in.loadWorkspace(changes); err != nil || !in.entities.hasReserved {
		return err
	}

	before := in.entities.topology()
	for _, c := range changes {
		if err := in.entities.put(c.entityKey, c.after); err != nil {
			return err
		}
	}

	current := in.entities.risks()
	added := in.entities.topology().detoursSince(before)
	maps.Copy(added, current)
	maps.DeleteFunc(added, func(r risk, _ *member) bool { return in.accepted[r] != nil })

	if len(added) > 0 {
		in.entities = nil
		return in.refusal(added, changes[0])
	}

	in.accepted = current
	return nil
}

// loadWorkspace reads the workspace as it was before the changes, unless an earlier write of the batch has.
func (in *confinement) loadWorkspace(changes []*change) (err error) {
	if in.entities != nil {
		return nil
	}
	undo := make([]store.Change, len(changes))
	for i, c := range changes {
		undo[i] = store.Change{Kind: c.kind, ID: c.id, Body: c.before}
	}
	in.entities, err = ReadWorkspace(in.WriteTx, in.kinds, in.plugins, in.workspace, undo)
	if err == nil {
		in.accepted = in.entities.risks()
	}
	return err
}

// refusal reports one of the added risks. It blames the change of the entity that causes it, or else c.
func (in *confinement) refusal(added risks, c *change) error {
	causes := map[string]*member{}
	for r, m := range added {
		cause := fmt.Sprintf("%s would %s the operator's %s", m, r.effect, r.plugin)
		if r.effect == receives || r.effect == reveals {
			cause += " (it lacks the tag " + flow.SharedTag + ")"
		}
		causes[cause] = m
	}
	reason := slices.Min(slices.Collect(maps.Keys(causes)))
	if own := in.byKey[causes[reason].entityKey]; own != nil {
		c = own
	}
	return &store.EntityError{Kind: c.kind, ID: c.id, Err: &Error{Action: c.action(), Reason: reason + msgNeedsOperatorRole}}
}
