package llm

import (
	"net/http"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// RefuseWebSocket ends a WebSocket handshake with 426, on which clients fall back to HTTP. The messages in
// a tunnel would escape the model restrictions, the guards and the token budgets.
func RefuseWebSocket(x *pdk.Exchange, format string) error {
	return RefuseAs(x, format, http.StatusUpgradeRequired, "this route does not support WebSocket; send the request over HTTP")
}
