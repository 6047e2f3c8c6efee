package pdk

import (
	"errors"
	"net/http"
	"net/netip"
)

// ErrClientDisputed means that a rule cannot decide, because it depends on which of a request's two addresses is the client's.
//
// For bundled plugins.
var ErrClientDisputed = errors.New("the result depends on the client's address, which is unknown")

// IsClientDisputed reports whether X-Real-IP and X-Forwarded-For name different clients, and no setting says which of
// them the trusted proxy has written. The client may have chosen either, so Client is then the proxy's own address.
//
// For bundled plugins.
func (q *Request) IsClientDisputed() bool { return q.Disputed[0].IsValid() }

// RefusedClient returns an address that the client may have and that admits rejects. That is Client or, if the client is
// disputed, either of its addresses. Rules that allow or deny by address must use it in place of Client.
//
// For bundled plugins.
func (q *Request) RefusedClient(admits func(netip.Addr) bool) (address netip.Addr, refused bool) {
	if !q.IsClientDisputed() {
		return q.Client.Addr(), !admits(q.Client.Addr())
	}
	for _, a := range &q.Disputed {
		if !admits(a) {
			return a, true
		}
	}
	return netip.Addr{}, false
}

// RefuseDisputed responds to a request that a rule would treat differently at each of its client's disputed addresses.
//
// For bundled plugins.
func (x *Exchange) RefuseDisputed(rule string) error {
	reason := x.Text.Concat(rule, " depends on the client's address, which is unknown")
	return x.WithReason(reason).Fail(http.StatusForbidden, "Cannot identify the client IP address")
}
