package e2e

import (
	"path/filepath"
	"testing"
)

// startHAProxy runs HAProxy in TCP mode with these sections, and waits until it listens on address.
func startHAProxy(t *testing.T, address, sections string) {
	t.Helper()
	const defaults = "global\nmaxconn 100\ndefaults\nmode tcp\ntimeout connect 30s\ntimeout client 60s\ntimeout server 60s\n"
	config := saveText(t, filepath.Join(t.TempDir(), "haproxy.cfg"), defaults+sections+"\n")
	startInstalled(t, "haproxy", "-f", config).awaitListening(address)
}

// claimedClient makes HAProxy report the client in the X-Client header as the source of a connection.
const claimedClient = "mode http\nhttp-reuse never\nhttp-request set-src req.hdr(X-Client)\n"
