package clientaddr

import "github.com/sluice-gateway/sluice/shared/pdk"

// IgnoresHTTPS reports whether a resolved request counts as plain HTTP although its sender, which is not trusted,
// says that the client used HTTPS. It must run before the forwarding headers are replaced.
func IgnoresHTTPS(q *pdk.Request) bool {
	if q.Trusted || q.ForwardedProto == "https" {
		return false
	}
	return q.StatedScheme() == "https"
}

// DescribePlainHTTP says why a request counts as plain HTTP. ignored is the result of IgnoresHTTPS.
func DescribePlainHTTP(x *pdk.Exchange, ignored bool) string {
	if !ignored {
		return "the request arrived without TLS and without X-Forwarded-Proto: https"
	}
	sender := "its sender"
	if a := x.Request.Sender().Addr(); a.IsValid() {
		const maxIPLength = 46 // INET6_ADDRSTRLEN
		text := a.Unmap().AppendTo(x.Text.Reserve(maxIPLength))
		sender = x.Text.Commit(text)
	}
	return x.Text.Concat("X-Forwarded-Proto: https was ignored, because ", sender, " is not in trusted_ips")
}
