package declarative

import (
	"net/url"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxDropped bounds the warnings about dropped input, which travel in response headers.
const maxDropped = 8

// Dropped calls report for the input of a write that the stored entity does not show, such as the query of a
// service's URL. whole is the written entity if that is known, and otherwise the input.
func Dropped(def *entity.Def, sent, whole schema.Object, report func(schema.LostValue)) {
	def.Schema.Overruled(sent, whole, func(lost schema.LostValue) {
		lost.Contradicted = lost.Contradicted && (def.Kind() != "services" || !agreesWithURL(sent, lost.Path))
		report(lost)
	})
	if def.Dropped == nil {
		return
	}
	if field, warning := def.Dropped(sent, whole); field != "" {
		report(schema.LostValue{Path: field, Reason: warning})
	}
}

// agreesWithURL reports whether a service's field says in other words what its url says.
func agreesWithURL(service schema.Object, field string) bool {
	u, err := url.Parse(schema.GetString(service, "url"))
	if err != nil {
		return false
	}

	value := schema.GetString(service, field)
	switch field {
	case "protocol":
		overHTTP := strings.NewReplacer("ws", "http")
		return overHTTP.Replace(value) == overHTTP.Replace(u.Scheme)
	case "host":
		return strings.EqualFold(value, u.Hostname()) || (isLocalhost(value) && isLocalhost(u.Hostname()))
	}
	return false
}

func isLocalhost(host string) bool {
	return slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, strings.ToLower(host))
}

// reviewDropped warns of what is dropped from an entity, except for a contradicted value, which it returns. fields is
// given with the document's defaults.
func (f *flattener) reviewDropped(def *entity.Def, given, fields schema.Object, at *pathNode) (contradiction schema.LostValue) {
	Dropped(def, fields, fields, func(lost schema.LostValue) {
		isDefault := given[lost.Path] == nil && f.info.defaults[def.Kind()][lost.Path] != nil
		switch {
		case isDefault:
		case lost.Contradicted:
			contradiction = lost
		case f.dropped < maxDropped:
			f.dropped++
			f.warn(append(at.path(), lost.Path), lost.Reason)
		}
	})
	return contradiction
}

// noteContradiction keeps the result of reviewDropped for the entity that was added last.
func (f *flattener) noteContradiction(def *entity.Def, lost schema.LostValue) {
	if !lost.Contradicted {
		return
	}
	if f.contradictions == nil {
		f.contradictions = map[review.Origin]schema.LostValue{}
	}
	f.contradictions[review.Origin{Kind: def.Kind(), Index: f.Len(def.Kind()) - 1}] = lost
}
