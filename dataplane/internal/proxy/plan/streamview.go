package plan

import (
	"iter"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// streamView is the view of an established stream. It has the stream's own route, service and consumer as they were, and
// looks up all else in whichever plan is active, so that it keeps none alive.
type streamView struct {
	active    *atomic.Pointer[Plan]
	workspace string
	// Each of these may be nil.
	route    *entity.Route
	service  *entity.Service
	consumer *entity.Consumer
}

var _ fullView = (*streamView)(nil)

// StreamView returns the view for an exchange that runs under p and may last long. It does not refer to p.
func (p *Plan) StreamView(x *pdk.Exchange) pdk.View {
	v := &streamView{active: p.active, workspace: x.Workspace, route: x.Route, service: x.Service}
	if x.Consumer != nil {
		v.consumer, _ = p.byID(entity.Consumers, x.Workspace, x.Consumer.ID).(*entity.Consumer)
	}
	return v
}

// viewOrEmpty is like View, but a workspace that the plan no longer has is empty.
func (p *Plan) viewOrEmpty(workspace string) fullView {
	if workspace == "" {
		return p
	}
	if s := p.spaces[workspace]; s != nil {
		return s
	}
	return &Workspace{id: workspace, plan: p}
}

func (v *streamView) now() fullView { return v.active.Load().viewOrEmpty(v.workspace) }

// own returns the stream's own entity of a kind if field is its id or one of its names, and equals value. Otherwise it returns nil.
func (v *streamView) own(def *entity.Def, field, value string) any {
	is := func(name, text string) bool { return field == name && value == text && text != "" }
	switch kind := def.Schema.Name; {
	case kind == "routes" && v.route != nil:
		if is("id", v.route.ID) || is("name", v.route.Name) {
			return v.route
		}
	case kind == "services" && v.service != nil:
		if is("id", v.service.ID) || is("name", v.service.Name) {
			return v.service
		}
	case kind == "consumers" && v.consumer != nil:
		if is("id", v.consumer.ID) || is("username", v.consumer.Username) || is("custom_id", v.consumer.CustomID) {
			return v.consumer
		}
	}
	return nil
}

func (v *streamView) ByID(def *entity.Def, id string) any {
	if e := v.own(def, "id", id); e != nil {
		return e
	}
	return v.now().ByID(def, id)
}

func (v *streamView) ByKey(def *entity.Def, field, value string) any {
	if e := v.own(def, field, value); e != nil {
		return e
	}
	return v.now().ByKey(def, field, value)
}

func (v *streamView) ByForeign(def *entity.Def, field, id string) []any {
	return v.now().ByForeign(def, field, id)
}

func (v *streamView) ConsumerGroups(consumer string) []*entity.ConsumerGroup {
	return v.now().ConsumerGroups(consumer)
}

func (v *streamView) KeyHasExpired(hash string) bool   { return v.now().KeyHasExpired(hash) }
func (v *streamView) UpstreamHealthy(name string) bool { return v.now().UpstreamHealthy(name) }

func (v *streamView) TaggedConfigs(plugin, tag string) iter.Seq2[*entity.Plugin, *entity.Route] {
	return v.now().TaggedConfigs(plugin, tag)
}

func (v *streamView) ConsumerByFoldedUsername(name string) *entity.Consumer {
	return v.now().ConsumerByFoldedUsername(name)
}
