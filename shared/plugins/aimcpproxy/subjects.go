package aimcpproxy

import (
	"cmp"
	"encoding/base64"
	"regexp"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
)

// Kinds of subjects. byUsername is the default consumer_identifier, and byGroup the name of a consumer group.
const (
	byUsername = denial.Username
	byCustomID = denial.CustomID
	byID       = denial.ID
	byGroup    = denial.Group
)

// naming says by which names a config's rules know the caller.
type naming struct {
	// claimPath is the gjson path of the token's claim, or "" for rules that name consumers.
	claimPath  string
	identifier string
	groups     bool
}

func namingOf(c *config) naming {
	n := naming{identifier: cmp.Or(c.ConsumerIdentifier, byUsername), groups: c.IncludeGroups}
	if c.AttributeType == byToken {
		n.claimPath = claimPath(c.Claim)
	}
	return n
}

// overrides reports whether n, the naming of a tool's config, replaces the listener's subject s by a claim or by another identifier.
func (n naming) overrides(s subject) bool {
	namesConsumer := s.kind != byToken && s.kind != byGroup
	return n.claimPath != "" || (namesConsumer && n.identifier != byUsername)
}

// subjectsFor returns the caller's subjects for the rules of a config whose tools the listener serves. A deny list
// matches the names of both configs. For an allow list, the listener decides what the config leaves at its default.
func (p *plugin) subjectsFor(tools *toolSet, x *pdk.Exchange) []subject {
	var list []subject
	for _, s := range p.appendSubjects(nil, x) {
		s.denyOnly = s.denyOnly || tools.naming.overrides(s)
		list = append(list, s)
	}
	for _, s := range tools.naming.appendNames(nil, x) {
		s.denyOnly = s.denyOnly || s.kind == byUsername
		list = append(list, s)
	}
	return list
}

// subjectsKey is the context key for the subjects that a listener passes to the route of a merged server.
type subjectsKey struct{}

// passedSubjects are valid only on one route. The router may choose another.
type passedSubjects struct {
	routeID  string
	subjects []subject
	owner    *sessionOwner
	private  *privateHeaders
}

// appendSubjects appends the caller's subjects. If the route has identified nobody, it adds those of the calling listener.
func (p *plugin) appendSubjects(list []subject, x *pdk.Exchange) []subject {
	passed, ok := x.Host().CallValue(subjectsKey{}).(passedSubjects)
	if !ok || passed.routeID != x.Route.ID {
		return p.naming.appendNames(list, x)
	}
	if !x.Host().CallerInherited() {
		list = p.naming.appendNames(list, x)
	}
	if len(list) > 0 && !x.CallerAnonymous() {
		return list
	}
	return append(list, passed.subjects...)
}

func (n naming) appendNames(list []subject, x *pdk.Exchange) []subject {
	if n.claimPath != "" {
		return n.appendClaim(list, x)
	}
	return n.appendConsumer(list, x)
}

// appendConsumer appends all names of the consumer, so that a deny list matches whichever it has.
func (n naming) appendConsumer(list []subject, x *pdk.Exchange) []subject {
	for kind, name := range denial.ConsumerNames(x) {
		mayAllow := kind == n.identifier || (kind == byGroup && n.groups)
		list = append(list, subject{kind: kind, name: name, denyOnly: !mayAllow})
	}
	return list
}

func (n naming) appendClaim(list []subject, x *pdk.Exchange) []subject {
	for _, value := range gjson.Get(tokenClaims(x), n.claimPath).Array() {
		if value.Type == gjson.JSON {
			continue
		}
		names := []string{value.String()}
		if isScopeClaim(n.claimPath) {
			names = strings.Fields(value.String())
		}
		for _, name := range names {
			list = append(list, subject{kind: byToken, name: name})
		}
	}
	return list
}

// tokenClaims returns the claims of the token that an authentication plugin has accepted, or "".
func tokenClaims(x *pdk.Exchange) string {
	if claims := idp.VerifiedClaims(x); claims != "" {
		return claims
	}
	parts := strings.Split(x.Credential.Token, ".")
	if len(parts) != 3 {
		return ""
	}
	claims, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		return ""
	}
	return string(claims)
}

// jqStep matches .name, ."name" and .["name"].
var jqStep = regexp.MustCompile(`^(?:\.(\w+)|\."([^"\\]+)"|\.?\["([^"\\]+)"\])`)

// claimPath converts a claim's name or jq path to a gjson path. It returns "" for any other jq filter.
func claimPath(field string) string {
	if !strings.HasPrefix(field, ".") {
		return gjson.Escape(field)
	}
	var steps []string
	for rest := strings.TrimSuffix(field, "[]"); rest != ""; {
		match := jqStep.FindStringSubmatch(rest)
		if match == nil {
			return ""
		}
		steps = append(steps, gjson.Escape(match[1]+match[2]+match[3]))
		rest = rest[len(match[0]):]
	}
	return strings.Join(steps, ".")
}
