package status

import (
	"context"
	"net"
	"net/http"
	"net/netip"

	"github.com/sluice-gateway/sluice/shared/process/listen"
)

type connKey struct{}

// ConnContext is the http.Server.ConnContext of a Handler. Without it, no peer counts as local.
func ConnContext(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// refuseStrangers lets only a local peer, or one with a trusted client certificate, change the node's state. The status
// port is open to probes and Prometheus, and so to their whole network.
func refuseStrangers(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		hasCertificate := r.TLS != nil && len(r.TLS.VerifiedChains) > 0
		if !hasCertificate && !isLocal(r) {
			writeJSON(w, 403, map[string]any{"message": "only a local peer can drain a node; run there: sluice drain; or elsewhere: sluice nodes drain ID"})
			return
		}
		next(w, r)
	}
}

// isLocal reports whether a request comes from the node's own host. Both the connection's peer and the client that a
// trusted proxy names must be local, so that a header can only take access away.
func isLocal(r *http.Request) bool {
	conn, ok := r.Context().Value(connKey{}).(net.Conn)
	if !ok {
		return false
	}
	own := listen.IP(conn.LocalAddr())
	if !own.IsValid() { // a Unix socket
		return true
	}

	client, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero value is not local
	return isSameHost(own, listen.IP(conn.RemoteAddr())) && isSameHost(own, client.Addr())
}

// isSameHost is false for a loopback peer of another address, since a sidecar such as Istio's relays remote clients that way.
func isSameHost(own, peer netip.Addr) bool {
	return own.Unmap() == peer.Unmap() || (own.IsLoopback() && peer.IsLoopback())
}
