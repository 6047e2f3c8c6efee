package acl

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

func describeUnauthenticated(x *pdk.Exchange) string {
	switch {
	case x.Consumer != nil:
		return "the request is not authenticated, and the anonymous consumer has no ACL groups"
	case x.Request.IsCORSPreflight():
		return "the request is not authenticated: it is a CORS preflight, and no cors plugin responded to it"
	}
	return "the request is not authenticated: no authentication plugin identified the caller before acl ran"
}

func describeDeniedName(x *pdk.Exchange, kind, name string) string {
	if kind == denial.Group {
		return reason.Format(&x.Text, "consumer is in a denied group: %v", name)
	}
	return reason.Format(&x.Text, "consumer is denied by its %v: %v", reason.Plain(kind), name)
}

// describeGroups returns the reason for refusing a caller. external is set if its groups come from an
// authentication plugin.
func (p *plugin) describeGroups(x *pdk.Exchange, groups []string, external bool) string {
	t := &x.Text
	kind := reason.Plain("ACL groups")
	if external {
		kind = "authenticated groups"
	} else if p.IncludeConsumerGroups {
		kind = "ACL and consumer groups"
	}

	if len(groups) == 0 && x.Consumer == nil {
		return "the authentication plugin gave the caller neither a consumer nor groups"
	}
	if len(p.Deny) == 0 {
		return reason.Format(t, "consumer is in none of the allowed groups: allow has %v, and its %v are %v%v",
			p.Allow, kind, groups, p.unusedGroup(x, external))
	}
	if i := slices.IndexFunc(groups, p.isListed); i >= 0 {
		return reason.Format(t, "consumer is in a denied group: %v", groups[i])
	}
	return reason.Format(t, "consumer is in a denied group: deny has %v, and its %v are %v", p.Deny, kind, groups)
}

// unusedGroup returns a clause about an allowed group that the caller has, but that the config ignores, or "".
func (p *plugin) unusedGroup(x *pdk.Exchange, external bool) reason.Plain {
	if external {
		return ""
	}
	for _, g := range x.ConsumerGroups {
		if p.isListed(g.Name) {
			return reason.Plain(reason.Format(&x.Text, "; its consumer group %v counts only with include_consumer_groups", g.Name))
		}
	}
	for _, name := range x.Groups {
		if p.isListed(name) {
			return reason.Plain(reason.Format(&x.Text, "; its authenticated group %v counts only with always_use_authenticated_groups", name))
		}
	}
	return ""
}
