package idp

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

// maxBodyBytes is the size of the largest request body that is searched for arguments.
const maxBodyBytes = 1 << 20

// authorityLength is the number of base64 characters, 96 bits, that identify an issuer.
const authorityLength = 16

// BodyArguments returns the parsed request body, or nil if it has no arguments.
func BodyArguments(x *pdk.Exchange) *payload.Payload {
	contentType := x.Request.Header.Get("Content-Type")
	if payload.KindOf(contentType) == payload.None || x.IsGRPC() {
		return nil
	}
	raw, err := x.BufferBody(maxBodyBytes)
	if err != nil || len(raw) == 0 {
		return nil
	}
	body, _ := payload.ParseFor(x, contentType, raw) // a malformed body has no arguments
	return body
}

// Authority returns the [pdk.Credential.Authority] for the claim iss, or else for the URL of the server that
// vouches for the claims. It ignores the scheme, which Google's tokens may lack, and a trailing slash.
func Authority(server string, claims ...string) string {
	if u, err := url.Parse(server); err == nil {
		u.User = nil // a new password makes no new provider
		server = u.String()
	}
	issuer := cmp.Or(FindClaim([]string{"iss"}, claims...).Str, server)
	return Digest(strings.TrimSuffix(strings.TrimPrefix(issuer, "https://"), "/"))[:authorityLength]
}

// Caller returns the credential of a verified token, and the value for [pdk.Exchange.DistinguishCaller].
// claims are the JSON objects that describe the token, and server is as in [Authority].
func Caller(token, server string, claims ...string) (credential pdk.Credential, distinction string) {
	claim := func(name string) string { return HeaderValue(FindClaim([]string{name}, claims...)) }
	user := cmp.Or(claim("sub"), claim("username"))
	credential = pdk.Credential{ID: cmp.Or(user, claim("client_id")), Key: cmp.Or(claim("username"), user), Token: strings.Clone(token)}
	credential.Authority = Authority(server, claims...)
	if user == "" {
		return credential, Digest(token) // different users may have equal claims
	}
	return credential, credential.Authority + auth.ClaimsDigest(claims...)
}

// Admit authenticates a request with a token's credential. consumer may be nil.
func Admit(x *pdk.Exchange, consumer *entity.Consumer, credential pdk.Credential) {
	if consumer != nil {
		credential.ConsumerID = consumer.ID
	}
	auth.Succeed(x, consumer, credential)
}

// ClaimedGroups returns the claimed groups that exist together with the consumer's own,
// sorted by name. It returns nil if no claimed group exists. The result uses space if it fits.
func ClaimedGroups(x *pdk.Exchange, names []string, consumer *entity.Consumer, space []*entity.ConsumerGroup) []*entity.ConsumerGroup {
	groups := space[:0]
	for _, name := range names {
		if g, ok := x.View.ByKey(entity.ConsumerGroups, "name", name).(*entity.ConsumerGroup); ok {
			groups = append(groups, g)
		}
	}
	if len(groups) == 0 {
		return nil
	}
	if consumer != nil {
		groups = append(groups, x.View.ConsumerGroups(consumer.ID)...)
	}
	slices.SortFunc(groups, func(a, b *entity.ConsumerGroup) int { return strings.Compare(a.Name, b.Name) })
	return slices.Compact(groups)
}

// Identified reports whether a plugin has authenticated the request, if only as anonymous.
func Identified(x *pdk.Exchange) bool {
	return x.Consumer != nil || x.Credential.ID != "" || x.Credential.Token != ""
}
