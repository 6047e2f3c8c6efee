//nolint:staticcheck // it builds the lists that crl.go reads with deprecated types
package serverblock

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// TestRevocationFailsClosed checks that a certificate is rejected unless a valid CRL covers it. The
// CRLs are version 1, as "openssl ca" writes them without a crlnumber file.
func TestRevocationFailsClosed(t *testing.T) {
	_, key, _ := ed25519.GenerateKey(rand.Reader)
	_, otherKey, _ := ed25519.GenerateKey(rand.Reader)
	ca := tlstest.Issue(t, tlstest.Options{Name: "ca", CA: true, Key: key}).Leaf
	chain, now := []*x509.Certificate{{SerialNumber: big.NewInt(7)}, ca}, time.Now()
	for name, test := range map[string]struct {
		signer     ed25519.PrivateKey
		from, to   time.Duration
		revoked    int64
		isAccepted bool
	}{
		"current":         {key, -time.Hour, time.Hour, 8, true},
		"revoked":         {key, -time.Hour, time.Hour, 7, false},
		"expired":         {key, -time.Hour, -time.Minute, 8, false},
		"not yet valid":   {key, time.Minute, time.Hour, 8, false},
		"wrong signature": {otherKey, -time.Hour, time.Hour, 8, false},
	} {
		algorithm := pkix.AlgorithmIdentifier{Algorithm: asn1.ObjectIdentifier{1, 3, 101, 112}}
		tbs := pkix.TBSCertificateList{
			Signature: algorithm, Issuer: ca.Subject.ToRDNSequence(), ThisUpdate: now.Add(test.from).UTC(), NextUpdate: now.Add(test.to).UTC(),
			RevokedCertificates: []pkix.RevokedCertificate{{SerialNumber: big.NewInt(test.revoked), RevocationTime: now.UTC()}},
		}
		signature := asn1.BitString{Bytes: ed25519.Sign(test.signer, must(asn1.Marshal(tbs))), BitLength: 8 * ed25519.SignatureSize}
		list := must(parseRevocationList(must(asn1.Marshal(pkix.CertificateList{TBSCertList: tbs, SignatureAlgorithm: algorithm, SignatureValue: signature}))))
		if err := checkRevocation([]*revocationList{list}, chain); (err == nil) != test.isAccepted {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAddedHeaders(t *testing.T) {
	headers := newHeaders(&settings.ServerBlock{AddHeaders: []settings.AddedHeader{
		{Name: "X-Lines", Value: "a\r\nb"}, {Name: "X-Unknown", Value: "$never_defined"}, {Name: "X-Scheme", Value: "is $scheme"},
	}}, nil, hclog.NewNullLogger())
	var x pdk.Exchange
	x.Request.Scheme, x.Response.Status = "https", 200
	headers.Add(&x)
	if h := &x.Response.Header; h.Len() != 2 || h.Get("X-Lines") != "a  b" || h.Get("X-Scheme") != "is https" {
		t.Errorf("got %v", h.Fields())
	}
}

func TestAClientCannotChooseItsAddress(t *testing.T) {
	network := func(text string) settings.Network { return settings.Network{Prefix: netip.MustParsePrefix(text)} }
	for _, proxies := range []string{"127.0.0.1/32", "0.0.0.0/0"} {
		var guard Guard
		guard.Store(&Policy{ServerBlock: &settings.ServerBlock{
			RealIP: settings.RealIP{From: []settings.Network{network(proxies)}},
			Access: settings.AccessRules{{Network: network("10.0.0.0/8")}, {All: true, Deny: true}},
		}})
		server := httptest.NewServer(guard.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
		t.Cleanup(server.Close)

		for _, c := range []struct {
			realIP, forwardedFor string
			want                 int
		}{
			{"10.0.0.1", "", 200},
			{"", "192.0.2.1, 10.0.0.1", 200},
			{"10.0.0.1", "10.0.0.2", 200},
			{"", "", 403},
			{"10.0.0.1", "192.0.2.1", 403},
			{"192.0.2.1", "10.0.0.1", 403},
			{"", "10.0.0.1, 192.0.2.1", 403},
		} {
			request := must(http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil))
			request.Header.Set("X-Real-IP", c.realIP)
			request.Header.Set("X-Forwarded-For", c.forwardedFor)
			response := must(server.Client().Do(request))
			_ = response.Body.Close()
			if response.StatusCode != c.want {
				t.Errorf("behind %s, %+v: got %d", proxies, c, response.StatusCode)
			}
		}
	}
}
