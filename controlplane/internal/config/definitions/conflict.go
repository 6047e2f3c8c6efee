package definitions

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Reach holds the names of the plugins that some changes concern. Two sets of changes that are each valid alone,
// such as a rollout and a write beside it, may not be valid together; see Conflict.
type Reach struct {
	// reshaped has the plugins that come, go, or get another schema. named has those that written configs name.
	reshaped, named map[string]bool
}

// ReachOf returns the reach of changes that have their previous bodies.
func ReachOf(changes ...store.Change) Reach {
	r := Reach{reshaped: map[string]bool{}, named: map[string]bool{}}
	for _, c := range changes {
		switch {
		case c.Kind == "plugins" && c.Body != nil:
			o, _ := schema.DecodeObject(c.Body) // an invalid body names no plugin
			for _, name := range namesIn(o) {
				r.named[name] = true
			}
		case entity.DefinesPlugins(c.Kind) && shapeOf(c.Before) != shapeOf(c.Body):
			r.reshaped[shapeOf(c.Before).name] = true
			r.reshaped[shapeOf(c.Body).name] = true
		}
	}
	delete(r.reshaped, "")
	return r
}

// Conflict returns a plugin that one side reshapes, and that the other names or reshapes too. It returns "" if there is none.
func (r Reach) Conflict(other Reach) string {
	var names []string
	for name := range r.reshaped {
		if other.reshaped[name] || other.named[name] {
			names = append(names, name)
		}
	}
	for name := range other.reshaped {
		if r.named[name] {
			names = append(names, name)
		}
	}

	if names == nil {
		return ""
	}
	return slices.Min(names)
}

// shape is the part of a definition that decides which configs are valid.
type shape struct{ name, ref, schema string }

// shapeOf returns the zero value for a nil body.
func shapeOf(body []byte) shape {
	o, _ := schema.DecodeObject(body)
	return shape{schema.GetString(o, "name"), schema.GetString(o, "ref"), schema.GetString(o, "schema")}
}
