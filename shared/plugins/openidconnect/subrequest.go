package openidconnect

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/oauth2"
)

// subrequestLogin declares how the verdict on a request extends to its subrequests.
func (p *plugin) subrequestLogin() *pdk.Login {
	reads := []string{
		"Authorization", "Access-Token", "X-Access-Token", "Cookie", "access_token", "password", "client_secret",
		p.BearerTokenHeaderName, p.RefreshTokenParamName,
	}
	writes := slices.Clone(p.reserved)
	for _, rule := range p.upstreamRules {
		writes = append(writes, rule.name)
	}
	return &pdk.Login{
		Reads:  slices.DeleteFunc(reads, func(name string) bool { return name == "" }),
		Writes: writes,
		Yields: p.Anonymous != "",
		Covers: p.covers,
	}
}

// covers reports whether the parent's credential is valid for a subrequest. It returns false for a logout, and for a
// token that the oauth2 plugin issued for another service.
func (p *plugin) covers(x *pdk.Exchange, parent pdk.Credential) bool {
	r := request{plugin: p, x: x}
	if r.wantsLogout() {
		return false
	}
	issuedHere := x.View.ByKey(oauth2.Tokens, "access_token", parent.Token) != nil
	return !issuedHere || r.gatewayToken(parent.Token) != nil
}
