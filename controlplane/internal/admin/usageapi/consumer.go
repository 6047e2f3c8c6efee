package usageapi

import (
	"context"
	"net/http"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// isCredential reports whether a kind that refers to a consumer authenticates it.
func (a *api) isCredential(kind string) bool {
	if kind == "plugins" || kind == "consumer_group_consumers" {
		return false
	}
	return a.o.Plugins.DeclaredEntity(kind).Traits.GroupField == ""
}

func (a *api) show(c *rest.Call) (rest.Response, error) {
	for name := range c.Request.URL.Query() {
		return rest.Response{}, rest.NewError(http.StatusBadRequest, name+": unknown field")
	}

	consumer, err := c.FindEntity(entity.Consumers, c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}
	credentials, err := a.listCredentials(c, consumer)
	if err != nil {
		return rest.Response{}, err
	}

	ctx, cancel := context.WithTimeout(c.Ctx, ledgerTimeout)
	defer cancel()
	id := idOf(consumer)
	daily, err := a.o.Ledger.Daily(ctx, parseID(c.WorkspaceID), parseID(id))
	if err != nil {
		return rest.Response{}, a.unavailable(err)
	}
	lastUses, err := a.o.Ledger.LastUses(ctx, parseID(id))
	if err != nil {
		return rest.Response{}, a.unavailable(err)
	}

	var credentialIDs []string
	for _, credential := range credentials {
		credentialIDs = append(credentialIDs, idOf(credential))
		if at, used := lastUses[parseID(idOf(credential))]; used {
			credential["last_used_at"] = at
		}
	}

	out := renderDays(daily)
	out["consumer"] = pick(consumer, "id", "username", "custom_id")
	out["credentials"] = credentials
	out["incomplete"] = rest.OrNull(warnOfGaps(c, a.knownGaps(c, usage.Query{To: usage.Today()})))
	limiters, unknown := a.readQuotas(c, id, credentialIDs)
	out["quotas_unknown"] = rest.OrNull(unknown)
	if out["quotas"], err = newPluginDescriber(c).renderQuotas(limiters); err != nil {
		return rest.Response{}, err
	}
	return rest.OK(out)
}

// renderDays returns the total, and each recent day, oldest first.
func renderDays(daily map[usage.Day]usage.Requests) schema.Object {
	var total usage.Requests
	var days []any
	today := usage.Today()
	for day := today - usage.RecentDays + 1; day <= today; day++ {
		total.Add(daily[day])
		entry := renderRequests(daily[day])
		entry["date"] = day.String()
		days = append(days, entry)
	}
	out := renderRequests(total)
	out["days"] = days
	return out
}

// listCredentials describes a consumer's credentials without their secrets, up to a page of each kind.
func (a *api) listCredentials(c *rest.Call, consumer schema.Object) ([]schema.Object, error) {
	out := []schema.Object{}
	for _, def := range c.Kinds().All() {
		owner := slices.IndexFunc(def.Schema.Fields, func(f schema.Field) bool { return f.Reference == entity.Consumers.Kind() })
		if owner < 0 || def.Many || !a.isCredential(def.Kind()) {
			continue
		}

		scope := catalog.Scope{Field: def.Schema.Fields[owner].Name, ParentID: idOf(consumer)}
		page, err := c.Catalog().List(c.Ctx, def, catalog.ListOptions{Scope: scope, Size: rest.MaxPageSize})
		if err != nil {
			return nil, err
		}

		for _, e := range page.Entities {
			credential := pick(e, "id", "created_at", "ttl")
			credential["kind"] = def.Kind()
			credential["last_used_at"] = nil
			out = append(out, credential)
		}
	}

	return out, nil
}
