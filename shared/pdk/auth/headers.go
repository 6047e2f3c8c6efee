package auth

import (
	"net/url"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// HeaderValue returns a name, such as a username or a group, as the upstream gets it. A name with a control
// character that no header can have is percent-encoded.
func HeaderValue(name string) string {
	if httpguts.ValidHeaderFieldValue(name) {
		return name
	}
	return url.PathEscape(name)
}

// JoinGroups returns the value of a header that lists groups.
func JoinGroups(groups []string) string {
	values := make([]string, len(groups))
	for i, group := range groups {
		values[i] = HeaderValue(group)
	}
	return strings.Join(values, ", ")
}

// mayBeConsumerHeader is a cheap prefilter for isConsumerHeader: those headers start with X-A or X-C.
func mayBeConsumerHeader(name string) bool {
	return len(name) >= len(HeaderID) && name[0]|0x20 == 'x' && (name[2]|0x20 == 'a' || name[2]|0x20 == 'c')
}

func isConsumerHeader(name string) bool {
	return MatchesHeader(name, HeaderID, HeaderCustomID, HeaderUsername, HeaderCredential, HeaderAnonymous)
}

// StripUnverified removes the consumer headers unless an authentication plugin has identified the caller. Only
// other plugins can have set them, because the gateway drops a client's.
func StripUnverified(x *pdk.Exchange) {
	if x.Consumer == nil && x.Credential == (pdk.Credential{}) {
		setConsumerHeaders(&x.Request.Header, nil)
	}
}

// StripHeaders removes each of the named headers from the request.
func StripHeaders(x *pdk.Exchange, names ...string) {
	for _, name := range names {
		x.Request.Header.Del(name)
	}
}

// MatchesHeader reports whether name is a spelling of one of the candidates; see [pdk.SameHeaderName].
func MatchesHeader(name string, candidates ...string) bool {
	for _, candidate := range candidates {
		if pdk.SameHeaderName(name, candidate) {
			return true
		}
	}
	return false
}
