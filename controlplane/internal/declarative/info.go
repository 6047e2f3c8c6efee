package declarative

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// info is what decK's _info says of all entities: tags that they have, which its dumps leave out
// of them, and what they say unless they say something else.
type info struct {
	tags     []string
	defaults map[string]schema.Object // by kind
	// overrides means that the plugins below a consumer group are its rate limit overrides.
	overrides bool
}

func infoOf(top schema.Object) (out info) {
	said, _ := top["_info"].(schema.Object)
	out.overrides = said["consumer_group_policy_overrides"] == true
	tags, _ := said["select_tags"].([]any)
	seen := map[string]bool{}
	for _, tag := range tags {
		if text, ok := tag.(string); ok && !seen[text] {
			seen[text] = true
			out.tags = append(out.tags, text)
		}
	}
	defaults, _ := said["defaults"].(schema.Object)
	for key, kind := range map[string]string{"service": "services", "route": "routes", "upstream": "upstreams", "target": "targets"} {
		if o, ok := defaults[key].(schema.Object); ok {
			if out.defaults == nil {
				out.defaults = map[string]schema.Object{}
			}
			out.defaults[kind] = o
		}
	}
	return out
}

// complete adds it to an entity, which it changes.
func (n *info) complete(def *entity.Def, own schema.Object) {
	fill(own, n.defaults[def.Kind()])
	if len(n.tags) == 0 || def.Schema.Field("tags") == nil {
		return
	}
	tags, ok := own["tags"].([]any)
	if !ok && own["tags"] != nil {
		return // which is refused
	}
	tags = slices.Clone(tags)
	has := map[string]bool{}
	for _, tag := range tags {
		if text, ok := tag.(string); ok {
			has[text] = true
		}
	}
	for _, tag := range n.tags {
		if !has[tag] {
			tags = append(tags, tag)
		}
	}
	own["tags"] = tags
}

// fill sets the fields of an object that it does not have, or that are null, to their defaults.
func fill(o, defaults schema.Object) {
	for name, v := range defaults {
		below, isObject := v.(schema.Object)
		switch has := o[name].(type) {
		case nil:
			o[name] = v
		case schema.Object:
			if isObject {
				o[name] = merge(below, has)
			}
		}
	}
}
