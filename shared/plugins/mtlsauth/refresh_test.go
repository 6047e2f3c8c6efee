package mtlsauth_test

import (
	"crypto/rand"
	"crypto/x509"
	"math/big"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ocsp"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/mtlsauth"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// By default, a revocation applies long before the next update of the good status, and an outage of the CA refuses nobody.
func TestStatusIsRefreshed(t *testing.T) {
	before := *mtlsauth.StatusRefresh
	*mtlsauth.StatusRefresh = time.Millisecond
	t.Cleanup(func() { *mtlsauth.StatusRefresh = before })

	root := issue(t, nil, "root", x509.Certificate{IsCA: true})
	view := pdktest.NewView(caEntity(t, 1, root))
	serial := big.NewInt(77)
	past := time.Now().Add(-time.Hour)
	nextWeek := time.Now().Add(7 * 24 * time.Hour)
	publish := func(source string, status int) *[]byte {
		if source == "OCSP" {
			response := ocsp.Response{Status: status, SerialNumber: serial, ThisUpdate: past, NextUpdate: nextWeek, RevokedAt: past}
			return new(must(ocsp.CreateResponse(root.Leaf, root.Leaf, response, root.Key)))
		}
		list := &x509.RevocationList{Number: big.NewInt(int64(status) + 1), ThisUpdate: past, NextUpdate: nextWeek}
		if status == ocsp.Revoked {
			list.RevokedCertificateEntries = []x509.RevocationListEntry{{SerialNumber: serial, RevocationTime: past}}
		}
		return new(must(x509.CreateRevocationList(rand.Reader, list, root.Leaf, root.Key)))
	}

	for _, source := range []string{"OCSP", "CRL"} {
		for _, config := range []string{``, `,"cert_cache_ttl":60000`, `,"revocation_check_mode":"STRICT"`} {
			var published atomic.Pointer[[]byte]
			var calls atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				calls.Add(1)
				_, _ = w.Write(*published.Load())
			}))
			t.Cleanup(server.Close)

			template := x509.Certificate{SerialNumber: serial, CRLDistributionPoints: []string{server.URL}}
			if source == "OCSP" {
				template = x509.Certificate{SerialNumber: serial, OCSPServer: []string{server.URL}}
			}
			client := issue(t, root, "x", template)
			p := build(t, 1, `,"skip_consumer_lookup":true`+config)
			admitted := func() bool { return requestWithChain(t, p, view, client).Status == 200 }

			published.Store(publish(source, ocsp.Good))
			if !admitted() {
				t.Fatalf("%s%s: a good certificate is refused", source, config)
			}

			published.Store(new([]byte("under maintenance")))
			testkit.WaitFor(t, "a refresh", func() bool {
				if !admitted() {
					t.Fatalf("%s%s: a good certificate is refused during an outage", source, config)
				}
				return calls.Load() > 1
			})

			published.Store(publish(source, ocsp.Revoked))
			testkit.WaitFor(t, "the revocation", func() bool { return !admitted() })
		}
	}
}
