package aimcpproxy

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/mcprpc"
)

// scopeToken is the syntax of a scope (RFC 6749, section 3.3).
var scopeToken = regexp.MustCompile(`^[!#-\[\]-~]+$`)

// firstRefusal returns the first response on which the client can act, by waiting or by logging in.
func (s *servedRequest) firstRefusal(failed []*client) lastResponse {
	for _, c := range failed {
		wantsLogin := c.status == http.StatusUnauthorized && s.forwardsHeaders()
		if wantsLogin || c.status == http.StatusTooManyRequests {
			return c.lastResponse
		}
	}
	return lastResponse{}
}

// passRefusal responds as the route of a merged server did.
func (s *servedRequest) passRefusal() error {
	for _, name := range []string{"Retry-After", "WWW-Authenticate"} {
		for _, value := range s.refusal.headers.Values(name) {
			s.x.Response.Header.Add(name, value)
		}
	}
	status := s.refusal.status
	refusal := mcprpc.Refusal{Status: status, Code: status, Text: http.StatusText(status)}
	switch status {
	case http.StatusForbidden:
		return s.forbid(s.x, s.Message, s.target)
	case http.StatusNotFound:
		return unknownSession.Exit(s.x, s.Message, errSessionLost.Error())
	case http.StatusTooManyRequests:
		refusal.Text = "API rate limit exceeded"
	}
	return refusal.Exit(s.x, s.Message, fmt.Sprint("the route of a merged server responded with ", status, s.refusal.advice()))
}

func (p *plugin) forbid(x *pdk.Exchange, m mcprpc.Message, to target) error {
	const challenge = `Bearer error="insufficient_scope"`
	h := &x.Response.Header
	if scopes := p.scopesFor(x, m.Tool, to); scopes != nil {
		h.Set("WWW-Authenticate", challenge+`, scope="`+strings.Join(scopes, " ")+`"`)
	} else if p.AttributeType == byToken && !h.Has("WWW-Authenticate") {
		h.Set("WWW-Authenticate", challenge)
	}
	refusal := mcprpc.Refusal{Status: http.StatusForbidden, Code: http.StatusForbidden, Text: "You cannot call this tool"}
	return refusal.Exit(x, m, "the ACL denies the tool")
}

// scopesFor returns the scopes to request for a denied tool, or nil if the token lacks none. The result includes
// the token's current scopes, because the client replaces its token.
func (p *plugin) scopesFor(x *pdk.Exchange, name string, to target) []string {
	var scopes []string
	lacking := false
	require := func(claim string, r rules) {
		if !isScopeClaim(claim) {
			return
		}
		for _, held := range (naming{claimPath: claim}).appendClaim(nil, x) {
			scopes = append(scopes, held.name)
		}
		if len(r.Allow) > 0 && !slices.ContainsFunc(r.Allow, func(scope string) bool { return slices.Contains(scopes, scope) }) {
			scopes = append(scopes, r.Allow[0])
			lacking = true
		}
	}

	if to.tool != nil {
		require(cmp.Or(to.naming.claimPath, p.naming.claimPath), to.tool.ACL)
	} else if to.toolSet != nil {
		require(cmp.Or(to.naming.claimPath, p.naming.claimPath), to.rulesOf(strings.TrimPrefix(name, to.prefix())))
	}
	if to.toolSet != p.toolSet {
		require(p.naming.claimPath, p.rulesOf(name))
	}

	if !lacking {
		return nil
	}

	slices.Sort(scopes)
	return slices.DeleteFunc(slices.Compact(scopes), func(scope string) bool { return !scopeToken.MatchString(scope) })
}

func (s *toolSet) rulesOf(name string) rules {
	if t := s.byName[name]; t != nil {
		return t.ACL
	}
	return s.defaults
}

func isScopeClaim(path string) bool { return path == "scope" || path == "scp" }
