package mtlsauth

import (
	"net/http"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// StatusRefresh lets a test shorten the time after which a status is fetched again.
var StatusRefresh = &statusRefresh

// SetTransport sends the OCSP and CRL requests of a node's configs to transport.
func SetTransport(node pdk.Node, transport http.RoundTripper) {
	node.Each(func(_ string, state any) {
		if s, ok := state.(*sources); ok {
			s.client.Transport = transport
		}
	})
}
