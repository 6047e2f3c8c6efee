package aimcpproxy

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

func (c *config) forwardsHeaders() bool {
	return c.Server.ForwardHeaders == nil || *c.Server.ForwardHeaders
}

// privateHeaders are a client's credentials. They reach the route of a merged server, whose plugins may check them,
// but not the server, because they may be meant for another.
type privateHeaders struct {
	fields []pdk.Field
	// withheld is set once the route has removed one.
	withheld atomic.Bool
}

// privateHeaders returns nil if the config decides what is forwarded, or if there is only one server.
func (s *servedRequest) privateHeaders() *privateHeaders {
	servers := 0
	for _, from := range s.sources {
		if from.Mode == passthrough {
			servers++
		}
	}
	if s.Server.ForwardHeaders != nil || servers < 2 {
		return nil
	}

	private := new(privateHeaders)
	for _, f := range s.x.Request.Header.Fields() {
		if pdk.IsCredentialHeader(f.Name) {
			private.fields = append(private.fields, pdk.Field{Name: strings.Clone(f.Name), Value: strings.Clone(f.Value)})
		}
	}
	return private
}

// withholdCredentials removes the private headers from a listener's call. A token that the route itself has verified
// stays, because it is meant for this server.
func withholdCredentials(x *pdk.Exchange) {
	passed, _ := x.Host().CallValue(subjectsKey{}).(passedSubjects)
	private := passed.private
	if private == nil {
		return
	}

	hasOwnToken := x.Credential.Token != "" && !x.Host().CallerInherited()
	x.HideHeaderFunc(func(f *pdk.Field) bool {
		if hasOwnToken && strings.HasSuffix(f.Value, " "+x.Credential.Token) {
			return false
		}
		isPrivate := slices.ContainsFunc(private.fields, func(sent pdk.Field) bool { return pdk.EqualFold(sent.Name, f.Name) && sent.Value == f.Value })
		if isPrivate {
			private.withheld.Store(true)
		}
		return isPrivate
	})
}

// advice returns a clause that names the fix for a 401 after credentials were withheld, or "".
func (r lastResponse) advice() string {
	if r.status != http.StatusUnauthorized || !r.withheld {
		return ""
	}
	return "; the client's credentials were withheld: to send them to every merged server, set server.forward_client_headers: true"
}
