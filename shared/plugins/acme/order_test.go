package acme

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/letsencrypt/pebble/v2/wfe"
)

func TestOnlyANewAccountNeedsTheTerms(t *testing.T) {
	t.Parallel()
	h := newIssuedFleet(t, newPebble(t, 90*day))
	h.configure("tos_accepted", false)
	previous, _ := h.certificate()
	h.must(h.job().issueWithLock(t.Context(), "a.test", previous))
	h.expire(lockPrefix + "a.test")

	other := newPebble(t, 90*day)
	h.configure("api_uri", other.URL+wfe.DirectoryPath)
	expectError(t, h.job().issueWithLock(t.Context(), "a.test", nil), "config.tos_accepted is false; read the CA's terms of service, and set it to true")
	if got := other.orders.Load(); got != 0 {
		t.Errorf("got %d orders without an agreement, want 0", got)
	}

	h.expire(lockPrefix + "a.test")
	h.configure("tos_accepted", true)
	h.must(h.job().issueWithLock(t.Context(), "a.test", nil))
}

// recordCSR keeps the last certificate request that p gets.
func recordCSR(p *pebble) *atomic.Pointer[x509.CertificateRequest] {
	var last atomic.Pointer[x509.CertificateRequest]
	p.observe.Store(new(func(r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))

		var signed struct{ Payload string }
		var payload struct{ CSR string }
		_ = json.Unmarshal(body, &signed)
		text, _ := base64.RawURLEncoding.DecodeString(signed.Payload)
		_ = json.Unmarshal(text, &payload)
		der, _ := base64.RawURLEncoding.DecodeString(payload.CSR)
		if csr, err := x509.ParseCertificateRequest(der); err == nil {
			last.Store(csr)
		}
	}))
	return &last
}

func TestCommonNameIsNeverAnAddress(t *testing.T) {
	t.Parallel()
	p := newProfilePebble(t)
	last := recordCSR(p)
	h := newIssuedFleet(t, p)
	h.configure("profile", "shortlived")

	long := strings.Repeat("a", 60) + ".test"
	for host, want := range map[string]string{"192.0.2.1": "", "2001:db8::1": "", "b.test": "b.test", long: ""} {
		j := h.job()
		key, err := parseJWK(jwk(t, "EC"))
		h.must(err)

		pair, err := j.orderCertificate(t.Context(), newCAClient(h.roots), host, key, nil)
		h.must(err)
		leaf, err := pair.leaf()
		h.must(err)
		h.must(leaf.VerifyHostname(host))
		if got := last.Load().Subject.CommonName; got != want {
			t.Errorf("%s: got the common name %q, want %q", host, got, want)
		}
	}
}
