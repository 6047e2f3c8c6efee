package auth

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// StripLookalikes removes consumer headers that are spelled with underscores, which Succeed does
// not overwrite.
func StripLookalikes(x *pdk.Exchange) {
	x.Request.Header.DelFunc(func(f *pdk.Field) bool {
		return strings.Contains(f.Name, "_") && MatchesHeader(f.Name, HeaderID, HeaderCustomID, HeaderUsername, HeaderCredential, HeaderAnonymous)
	})
}

// StripHeaders removes identity headers from the request, in every spelling that MatchesHeader accepts.
func StripHeaders(x *pdk.Exchange, names ...string) {
	x.Request.Header.DelFunc(func(f *pdk.Field) bool { return MatchesHeader(f.Name, names...) })
}

// MatchesHeader compares like CGI-style upstreams do, for which X_User and X-User are the same.
func MatchesHeader(name string, candidates ...string) bool {
	fold := func(c byte) byte {
		if c == '_' {
			return '-'
		}
		return c | 0x20
	}
	for _, candidate := range candidates {
		same := len(candidate) == len(name)
		for i := 0; same && i < len(name); i++ {
			same = fold(name[i]) == fold(candidate[i])
		}
		if same {
			return true
		}
	}
	return false
}
