package chain

import (
	"fmt"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// DescribeStored is Describe for an entity in the control plane's form. If p is nil, the plugin declares nothing.
func DescribeStored[T any](value T, p *pdk.Plugin, o schema.Object) *Config[T] {
	if p == nil {
		p = &pdk.Plugin{Name: schema.GetString(o, "name")}
	}

	e := &entity.Plugin{
		Route:         refOf(o, "route.id"),
		Service:       refOf(o, "service.id"),
		Consumer:      refOf(o, "consumer.id"),
		ConsumerGroup: refOf(o, "consumer_group.id"),
		Condition:     schema.GetString(o, "condition"),
		Protocols:     stringsAt(o, "protocols"),
		Tags:          stringsAt(o, "tags"),
		LogOnly:       o["log_only"] == true,
	}
	if o["ordering"] != nil {
		e.Ordering = &entity.Ordering{
			Before: map[string][]string{entity.OrderedPhase: stringsAt(o, "ordering.before."+entity.OrderedPhase)},
			After:  map[string][]string{entity.OrderedPhase: stringsAt(o, "ordering.after."+entity.OrderedPhase)},
		}
	}
	if p.Traits.Stage != nil {
		e.Config, _ = schema.EncodeJSON(o["config"]) // it was decoded from JSON
	}
	return Describe(value, p, e)
}

// TrafficOfStoredRoute is TrafficOfRoute for a route in the control plane's form.
func TrafficOfStoredRoute(route schema.Object) Traffic {
	return TrafficOfRoute(stringsAt(route, "protocols"))
}

func refOf(o schema.Object, path string) *entity.Ref {
	return &entity.Ref{ID: schema.GetString(o, path)}
}

func stringsAt(o schema.Object, path string) (out []string) {
	list, _ := schema.Get(o, path).([]any)
	for _, element := range list {
		out = append(out, fmt.Sprint(element))
	}
	return out
}
