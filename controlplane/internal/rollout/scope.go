package rollout

import (
	"encoding/json"
	"reflect"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/gate"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// maxScopeIDs bounds the number of route IDs, and separately of service IDs, in a gate.Scope.
const maxScopeIDs = 100

// scopeOf returns the traffic that changes can affect. An unknown kind affects all traffic.
func scopeOf(changes []store.Change) *gate.Scope {
	s := &gate.Scope{}
	name := func(ids *[]string, id string) {
		if len(*ids) == maxScopeIDs {
			s.All = true
		} else if !slices.Contains(*ids, id) {
			*ids = append(*ids, id)
		}
	}

	for _, c := range changes {
		before := behaviorFields(c.Before)
		after := behaviorFields(c.Body)
		if before != nil && reflect.DeepEqual(before, after) {
			continue
		}

		switch c.Kind {
		case "routes": // a route can take requests from any other route, or lose requests to it
			name(&s.Routes, c.ID)
			s.All = true
		case "services":
			name(&s.Services, c.ID)
			if before != nil && after != nil && before["enabled"] != after["enabled"] {
				s.All = true
			}
		case "route_backends", "route_mirrors":
			for _, version := range []map[string]any{before, after} {
				if version != nil {
					name(&s.Routes, refID(version["route"]))
				}
				if service := refID(version["service"]); service != "" { // its other routes share the load
					name(&s.Services, service)
				}
			}
		case "plugins", "filter_chains":
			for _, version := range []map[string]any{before, after} {
				switch route, service := refID(version["route"]), refID(version["service"]); {
				case route != "":
					name(&s.Routes, route)
				case service != "":
					name(&s.Services, service)
				case version != nil:
					s.All = true
				}
			}
		case "certificates", "snis", "ca_certificates", "vaults", "listeners":
			s.All = true
			s.TLS = true
		default:
			s.All = true
		}
	}
	return s
}

// behaviorFields returns an entity's fields without tags and updated_at, which do not affect traffic.
// It returns nil for an empty body.
func behaviorFields(body []byte) (fields map[string]any) {
	_ = json.Unmarshal(body, &fields) // cannot fail: the catalog encoded the body
	delete(fields, "tags")
	delete(fields, "updated_at")
	return fields
}

func refID(ref any) string {
	fields, _ := ref.(map[string]any)
	id, _ := fields["id"].(string)
	return id
}
