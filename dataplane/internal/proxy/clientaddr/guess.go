package clientaddr

import (
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/process/serverblock"
)

// guessClient finds the client without real_ip_header.
func guessClient(q *pdk.Request, t trust) {
	t.catchAll = false

	var realIP, forwardedFor [4]string
	client, disputed := serverblock.GuessClient(q.Header.Values(realIP[:0], "X-Real-IP"), q.Header.Values(forwardedFor[:0], "X-Forwarded-For"), t.mayNameClient)
	if client.IsValid() {
		q.Client = client
	}
	q.Disputed = disputed
	q.IsClientGuessed = client.IsValid() || q.IsClientDisputed()
}

// DescribeDispute returns a clause, to append to a reason, about a request whose client is disputed, or "".
func DescribeDispute(x *pdk.Exchange) string {
	q := &x.Request
	if !q.IsClientDisputed() {
		return ""
	}
	return x.Text.Concat("; X-Real-IP names ", q.Disputed[0].String(), " and X-Forwarded-For ", q.Disputed[1].String(),
		", so rules must admit both, and limits count the proxy's address: set real_ip_header to the header that the proxy writes")
}
