// Package acl implements the acl plugin, which allows or denies consumers by group. It defines the acls
// entity, which assigns a consumer to a group.
package acl

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the acl plugin.
var Plugin = &pdk.Plugin{
	Name:        "acl",
	Priority:    950,
	Role:        pdk.RoleAuthorization,
	OnlyRefuses: true,
	Schema:      pluginSchema,
	Build:       pdk.Build(build),
	Entities:    []*entity.Def{Groups},
	Traits: trait.Plugin{
		Cloneable: true,

		SendsSecrets: trait.Nowhere,
		SecretAccess: trait.Blind,
		ChecksCaller: true,
		Denials:      denials,
	},
}

var pluginSchema = &schema.Schema{
	Name: "acl",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.ArrayOf(schema.Field{Type: schema.String}).Named("allow").
				Described("ACL groups to allow, by exact name. A consumer in none of them gets 403."),
			schema.ArrayOf(schema.Field{Type: schema.String}).Named("deny").
				Described("ACL groups, consumer groups, and consumers by username, custom_id or ID, that get 403. All other consumers pass."),
			schema.Field{Name: "hide_groups_header", Type: schema.Boolean, Default: false, Required: true}.
				Described("Do not send the consumer's groups upstream."),
			schema.Field{Name: "always_use_authenticated_groups", Type: schema.Boolean, Default: false, Required: true}.
				Described("Use the groups from an authentication plugin even when the request has a consumer."),
			schema.Field{Name: "include_consumer_groups", Type: schema.Boolean, Extra: true}.
				Described("Count the consumer's consumer groups for allow, and send them upstream. Otherwise only its ACL groups count."),
			schema.ArrayOf(schema.Field{Type: schema.String}).Named("allow_when").AsUnsupported().AsExtra(),
			schema.ArrayOf(schema.Field{Type: schema.String}).Named("deny_when").AsUnsupported().AsExtra(),
		).With(schema.Public, "allow deny"),
	},
	Checks: []schema.EntityCheck{
		{OnlyOneOf: []string{"config.allow", "config.deny"}},
		{AtLeastOneOf: []string{"config.allow", "config.deny"}},
	},
}

// Group is an acls entity: one consumer's membership in one group.
type Group struct {
	ID        string      `json:"id"`
	Consumer  *entity.Ref `json:"consumer"`
	Group     string      `json:"group"`
	Tags      []string    `json:"tags"`
	CreatedAt int64       `json:"created_at"`
}

// Groups defines the "acls" entity kind.
var Groups = &entity.Def{
	New: func() any { return new(Group) },
	Schema: schema.Describe(aclsDescriptions, &schema.Schema{
		Name:          "acls",
		PrimaryKey:    []string{"id"},
		CacheKey:      []string{"consumer", "group"},
		Workspaceable: true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.ForeignTo("consumers", "cascade").Named("consumer").AsRequired(),
			{Name: "group", Type: schema.String, Visibility: schema.Public, Required: true},
			schema.Tags(),
		},
		Rules: []schema.Rule{schema.Matches(schema.NameGroup, "group")},
	}),
	Traits: trait.Entity{GroupField: "group", GroupNoun: "ACL group", HeaderFields: []string{"group"}},
}

type config struct {
	Allow                        []string `json:"allow"`
	Deny                         []string `json:"deny"`
	HideGroupsHeader             bool     `json:"hide_groups_header"`
	AlwaysUseAuthenticatedGroups bool     `json:"always_use_authenticated_groups"`
	IncludeConsumerGroups        bool     `json:"include_consumer_groups"`
}

type plugin struct {
	config
	deniedDNs dnList
	logOnly   bool
	// sorted holds the groups of deny, or of allow if deny is empty.
	sorted []string
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, deniedDNs: parseDNs(c.Deny), logOnly: env.LogOnly()}

	listed := c.Allow
	if len(c.Deny) > 0 {
		listed = c.Deny
	}
	p.sorted = slices.Sorted(slices.Values(listed))

	return pdk.Phases{Access: p.access}, nil
}

// usesAuthenticatedGroups reports whether the groups of an authentication plugin replace the consumer's.
func (p *plugin) usesAuthenticatedGroups(x *pdk.Exchange, authenticated bool) bool {
	switch {
	case x.Groups == nil:
		return false
	case len(x.Groups) == 0 && len(p.Deny) > 0:
		return false // unlike in Kong, an empty list lifts no denial: a provider may have withheld the groups
	}
	return x.Consumer == nil || !authenticated || p.AlwaysUseAuthenticatedGroups
}

func (p *plugin) access(x *pdk.Exchange) error {
	var buf, sentBuf [16]string
	groups := buf[:0]
	header := "X-Consumer-Groups"
	sent := sentBuf[:0] // the groups as the header spells them
	authenticated := x.Credential != (pdk.Credential{})
	external := p.usesAuthenticatedGroups(x, authenticated)

	if external {
		groups = append(groups, x.Groups...)
		header = "X-Authenticated-Groups"
		sent = groups
	} else if x.Consumer != nil {
		for _, v := range x.View.ByForeign(Groups, "consumer", x.Consumer.ID) {
			if g, ok := v.(*Group); ok {
				groups = append(groups, g.Group)
				sent = append(sent, g.Group)
			}
		}
		if p.IncludeConsumerGroups {
			for _, g := range x.ConsumerGroups {
				if !slices.Contains(groups, g.Name) {
					groups = append(groups, g.Name)
					sent = append(sent, g.NameInHeader())
				}
			}
		}
	}

	if p.logOnly { // a refused request is proxied too
		p.setGroupsHeader(x, header, sent)
	}

	if len(groups) == 0 && (x.Consumer == nil || len(p.Deny) == 0) {
		if !authenticated && !external {
			return x.WithReason(describeUnauthenticated(x)).Fail(401, "")
		}
		return x.WithReason(p.describeGroups(x, nil, external)).Fail(403, "You cannot consume this service")
	}
	if kind, name := p.deniedName(x); name != "" {
		return x.WithReason(describeDeniedName(x, kind, name)).Fail(403, "You cannot consume this service")
	}
	hasDeniedDN := external && p.deniedDNs.containsAny(x.Groups)
	if hasDeniedDN || p.isBlocked(groups) {
		return x.WithReason(p.describeGroups(x, groups, external)).Fail(403, "You cannot consume this service")
	}

	if len(p.Deny) > 0 {
		x.Note("consumer is in none of the denied groups")
	} else {
		x.Note("consumer is in an allowed group")
	}
	p.setGroupsHeader(x, header, sent)
	return nil
}

// deniedName returns the name of the consumer, or of one of its consumer groups, that deny lists, or "".
func (p *plugin) deniedName(x *pdk.Exchange) (kind, name string) {
	if len(p.Deny) == 0 {
		return "", ""
	}
	for kind, name := range denial.ConsumerNames(x) {
		if p.isListed(name) {
			return kind, name
		}
	}
	return "", ""
}

func (p *plugin) setGroupsHeader(x *pdk.Exchange, header string, groups []string) {
	if p.HideGroupsHeader {
		return
	}

	switch len(groups) {
	case 0:
		x.Request.Header.Set(header, "")
		return
	case 1:
		x.Request.Header.Set(header, auth.HeaderValue(groups[0]))
		return
	}

	if header == "X-Consumer-Groups" {
		slices.Sort(groups) // authenticated groups keep the order set by the auth plugin
	}

	size := 0
	for _, g := range groups {
		size += len(auth.HeaderValue(g)) + 2
	}

	text := x.Text.Reserve(size)
	for i, g := range groups {
		if i > 0 {
			text = append(text, ", "...)
		}
		text = append(text, auth.HeaderValue(g)...)
	}
	x.Request.Header.Set(header, x.Text.Commit(text))
}

func (p *plugin) isBlocked(groups []string) bool {
	in := slices.ContainsFunc(groups, p.isListed)
	return in == (len(p.Deny) > 0)
}

func (p *plugin) isListed(group string) bool {
	_, found := slices.BinarySearch(p.sorted, group)
	return found
}
