package e2e

import (
	"encoding/pem"
	"net/http/httptest"
	"path/filepath"
	"testing"
)

// certificateFile saves a server's certificate, for a setting such as lua_ssl_trusted_certificate.
func certificateFile(t *testing.T, s *httptest.Server) string {
	t.Helper()
	return saveText(t, filepath.Join(t.TempDir(), "ca.pem"), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
}
