package bulk

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/conflict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/hint"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file finds what a valid entity of a document may do by accident.

// review refuses an entity or warns of it.
func (r *replacer) review(k *model.Kind, p *pendingEntity) error {
	if p.stored == nil {
		r.creates[k] = true
		r.warnOfNewID(k, p)
	}
	r.warnOfKeptID(k, p)
	r.noteMove(k, p)
	r.warnOfVariables(k, p)
	r.warnOfUnseenKey(k, p)
	return cmp.Or(
		r.checkUnmasked(k, p),
		r.checkSelection(k, p),
		r.checkCopy(k, p),
		r.checkCustomer(k, p),
		r.checkCredential(k, p),
		r.checkHeaderFields(k, p),
		r.checkRouteSize(k, p),
		r.checkContradictions(k, p),
		p.mistake,
	)
}

// warnOfNewID reports an entity that replaces a stored entity with the same name but another ID.
func (r *replacer) warnOfNewID(k *model.Kind, p *pendingEntity) {
	name := model.UniqueValue(p.out, k.Schema.EndpointKey)
	if !statesID(k, p) || name == "" || len(k.Referrers) == 0 || len(r.selected[k]) == 0 {
		return
	}
	old, err := r.w.View.LookupIDByField(r.tx, k, k.Schema.EndpointKey, name)
	if err == nil && !r.names[k.Name].hasID(old) {
		advice := "; to keep them, remove the id, or in a dump set _info.keep_existing_ids"
		if r.bindingIDs != nil {
			advice = "" // keep_existing_ids is already set, and this ID is exempt from it
		}
		r.warnings.Add(originAt(k, p.index), "id: replaces its namesake %s, whose counters and tokens are lost%s", old, advice)
	}
}

// warnOfVariables reports a shell's variable in any field. checkMistakes has refused a new one in a secret.
func (r *replacer) warnOfVariables(k *model.Kind, p *pendingEntity) {
	if !p.hasVariable {
		return
	}
	eachText(p.given, "", func(path, text string) {
		if name := hint.ShellVariable(text); name != "" {
			const format = `%s: ${%s} is not expanded, so that text is the value; for a variable, write ${{ env "DECK_NAME" }}`
			r.warnings.Add(originAt(k, p.index), format, schema.Shorten(path), schema.Shorten(name))
		}
	})
}

// skipsExpired reports whether an entity is left out, because it would be created only to be removed again.
func (r *replacer) skipsExpired(k *model.Kind, p *pendingEntity) bool {
	if p.stored != nil || len(k.Referrers) > 0 || !r.w.View.IsExpired(k, p.out) {
		return false
	}
	if p.hasTTL {
		r.warnings.Add(originAt(k, p.index), "ttl: has run out since the entity was first loaded, so it is left out; to renew it, set expires_at")
	} else {
		r.warnings.Add(originAt(k, p.index), "expires_at: is in the past, so the entity is left out")
	}
	return true
}

// eachText calls fn for each string in a value, with its dotted path without list indexes.
func eachText(v any, path string, fn func(path, text string)) {
	switch v := v.(type) {
	case string:
		fn(strings.TrimPrefix(path, "."), v)
	case []any:
		for _, element := range v {
			eachText(element, path, fn)
		}
	case schema.Object:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			eachText(v[name], path+"."+name, fn)
		}
	}
}

// eachID calls fn for each string in a value that is a UUID.
func eachID(v any, fn func(id string)) {
	eachText(v, "", func(_, text string) {
		if uuids.IsValid(text) {
			fn(model.CanonicalID(text))
		}
	})
}

// checkDeferredOrderings refuses or warns of cycles, once all plugins are known.
func (r *replacer) checkDeferredOrderings(ctx context.Context) error {
	k := r.kinds.ByName[model.Plugins]
	refuse := func(p conflict.Declared, err error) { r.recordRejection(k, p.Index, p.Given, err) }
	return r.conflicts.CheckOrderings(ctx, refuse, func(index int, cycle string) {
		r.warnings.Add(originAt(k, index), "ordering: %s; where these plugins meet, all plugins run by priority", cycle)
	})
}

func (r *replacer) checkProtocols() error {
	return r.conflicts.CheckProtocols(func(index int, reason string) {
		r.warnings.Add(review.Origin{Kind: model.Plugins, Index: index}, "protocols: %s; the plugin is loaded anyway", reason)
	})
}
