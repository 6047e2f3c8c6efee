package plan

import (
	"iter"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// fullView is a pdk.View with all the extensions that plugins look for.
type fullView interface {
	pdk.View
	pdk.ExpiredKeysView
	pdk.HealthView
	pdk.TaggedView
	pdk.UsernameFolder
}

var _ fullView = (*Plan)(nil)

// ByID implements pdk.View.
func (p *Plan) ByID(def *entity.Def, id string) any {
	return p.byID(def, "", id)
}

// byID finds an entity in a workspace. The workspace is ignored for kinds that have none.
func (p *Plan) byID(def *entity.Def, space, id string) any {
	t := p.tables[def.Schema.Name]
	if t == nil {
		return nil
	}
	if t.spaces.Len() > 0 || (space != "" && def.Schema.Workspaceable) {
		if entityWorkspace, _ := t.spaces.Get(id); entityWorkspace != space {
			return nil
		}
	}
	e, _ := t.byID.Get(id)
	return e
}

// ByKey implements pdk.View.
func (p *Plan) ByKey(def *entity.Def, field, value string) any {
	return p.byKey(def, "", field, value)
}

func (p *Plan) byKey(def *entity.Def, space, field, value string) any {
	return p.keyIndex(def, space, field).Get(value)
}

// AllByKey yields the entities that ByKey can find by a field, in no order.
func (p *Plan) AllByKey(def *entity.Def, field string) iter.Seq[any] {
	return entitiesOf(p.keyIndex(def, "", field))
}

// AllByKey is like [Plan.AllByKey], for the workspace.
func (s *Workspace) AllByKey(def *entity.Def, field string) iter.Seq[any] {
	return entitiesOf(s.plan.keyIndex(def, s.id, field))
}

func entitiesOf(byKey cow.Index) iter.Seq[any] {
	return func(yield func(any) bool) {
		byKey.All(func(_ string, e any) bool { return yield(e) })
	}
}

// keyIndex returns the entities of a workspace by a field. It is empty if the field has no index.
func (p *Plan) keyIndex(def *entity.Def, space, field string) cow.Index {
	if !def.Schema.Workspaceable {
		space = ""
	}
	if t := p.tables[def.Schema.Name]; t != nil {
		for i := range t.schema.keys {
			if t.schema.keys[i].name == field {
				return t.keys(space, i)
			}
		}
	}
	return cow.Index{}
}

// ByForeign implements pdk.View.
func (p *Plan) ByForeign(def *entity.Def, field, id string) []any {
	t := p.tables[def.Schema.Name]
	if t == nil {
		return nil
	}
	for i := range t.schema.refs {
		if t.schema.refs[i].name == field {
			g, _ := t.refIndexes()[i].Get(id)
			return g.all()
		}
	}
	return nil
}

// ConsumerGroups implements pdk.View.
func (p *Plan) ConsumerGroups(consumer string) []*entity.ConsumerGroup {
	if p.groups.Len() == 0 {
		return nil
	}
	groups, _ := p.groups.Get(consumer)
	return groups
}

// getEntity returns the entity with the given kind and id, or nil.
func getEntity[T any](p *Plan, kind, id string) *T {
	if t := p.tables[kind]; t != nil && id != "" {
		if e, ok := t.byID.Get(id); ok {
			return e.(*T)
		}
	}
	return nil
}

// entitiesReferringTo returns the entities of a kind whose foreign key field refers to id.
func entitiesReferringTo[T any](p *Plan, kind, field, id string) []*T {
	t := p.tables[kind]
	if t == nil {
		return nil
	}
	var out []*T
	for i := range t.schema.refs {
		if t.schema.refs[i].name == field {
			g, _ := t.refIndexes()[i].Get(id)
			for _, v := range g.all() {
				out = append(out, v.(*T))
			}
		}
	}
	return out
}
