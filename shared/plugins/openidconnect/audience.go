package openidconnect

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// clientClaims name the client that a token was issued to: in OpenID Connect, in RFC 9068, RFC 7662 and Cognito,
// in Entra ID's v1 tokens and AD FS, and in Okta.
var clientClaims = []string{"azp", "client_id", "appid", "cid"}

const errOtherApplication = idp.ForbiddenError("the token is for another application")

// checkApplication refuses a token of the issuer that is neither for nor from one of the config's clients.
// audience_required replaces this check.
func (c *config) checkApplication(id *identity) error {
	if len(c.ClientID) == 0 || len(c.AudienceRequired) > 0 || !c.VerifyClaims {
		return nil
	}

	requestedByGateway := id.Method&(byCode|byPassword|byRefreshToken) != 0
	if requestedByGateway || slices.Contains(c.ClientID, id.Caller) {
		return nil
	}

	audiences := id.accessValues([]string{"aud"})
	if !slices.Equal(c.AudienceClaim, []string{"aud"}) {
		audiences = append(audiences, id.accessValues(c.AudienceClaim)...)
	}
	var clients []string
	for _, name := range clientClaims {
		clients = append(clients, id.accessValues([]string{name})...)
	}
	if slices.ContainsFunc(slices.Concat(audiences, clients), c.namesClient) {
		return nil
	}

	hasClaims := id.accessClaims != "" || id.Introspection != ""
	if hasClaims && id.Method != byKongOAuth2 {
		return describeOtherApplication(audiences, slices.Compact(clients))
	}

	// Stored configs and dumps spell out the default, so a list of all methods does not count as a choice.
	if c.AuthMethods != allMethods {
		return nil
	}
	return idp.Explain(errOtherApplication,
		"the method %v cannot show that the token is for client_id; to accept it anyway, list it in auth_methods with only the methods that you use",
		id.Method.name())
}

// namesClient reports whether a claim's value is a configured client. Entra ID's v1 tokens put a prefix before
// an audience.
func (c *config) namesClient(value string) bool {
	bare := strings.TrimPrefix(strings.TrimPrefix(value, "api://"), "spn:")
	return slices.Contains(c.ClientID, value) || slices.Contains(c.ClientID, bare)
}

// accessValues returns the strings in a claim of both the introspection response and the access token.
func (id *identity) accessValues(path []string) (values []string) {
	for _, object := range []string{id.Introspection, id.accessClaims} {
		for _, v := range idp.FindClaim(path, object).Array() {
			if v.Str != "" && !slices.Contains(values, v.Str) {
				values = append(values, v.Str)
			}
		}
	}
	return values
}

func describeOtherApplication(audiences, clients []string) error {
	fix := reason.Plain("put its audience in audience_required")
	if len(audiences) == 0 {
		fix = "set audience_claim and audience_required to another of its claims"
	}
	return idp.Explain(errOtherApplication,
		"the token is for another application: its audience is %v and its client is %v, but client_id has neither; to accept it, %v", audiences, clients, fix)
}
