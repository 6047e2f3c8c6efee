package mtlsauth

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/crypto/ocsp"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
)

// Values of revocation_check_mode.
const (
	modeSkip       = "SKIP"
	modeBestEffort = "IGNORE_CA_ERROR"
	modeStrict     = "STRICT"
)

const (
	maxOCSPBytes = 64 << 10
	maxCRLBytes  = 32 << 20
	maxCRLs      = 32
	clockSkew    = 5 * time.Minute
)

type revocationConfig struct {
	Mode           string  `json:"revocation_check_mode"`
	StatusTTL      float64 `json:"cert_cache_ttl"`
	Timeout        float64 `json:"http_timeout"`
	Verify         *bool   `json:"ssl_verify"`
	HTTPProxyHost  string  `json:"http_proxy_host"`
	HTTPProxyPort  int     `json:"http_proxy_port"`
	HTTPSProxyHost string  `json:"https_proxy_host"`
	HTTPSProxyPort int     `json:"https_proxy_port"`
}

// revocation checks certificates by OCSP, then by CRL. It calls only URLs from verified
// certificates.
type revocation struct {
	revocationConfig
	log             hclog.Logger
	client          *http.Client
	responses, crls *auth.Results[status]
}

// status is what one OCSP response or CRL says.
type status struct {
	revoked map[string]bool // by serial number
	// err says why a certificate that is not in revoked cannot be called good.
	err     error
	expires time.Time
}

func newRevocation(env pdk.Env, c revocationConfig) *revocation {
	return &revocation{
		revocationConfig: c, log: env.Logger(),
		responses: auth.NewResults[status](maxCertificates, 0), crls: auth.NewResults[status](maxCRLs, 0),
		client: &http.Client{Timeout: cmp.Or(seconds(c.Timeout/1000), 30*time.Second), Transport: &http.Transport{
			Proxy: c.proxy, DisableKeepAlives: true,
			TLSClientConfig: &tls.Config{RootCAs: env.TrustedRoots(), InsecureSkipVerify: c.Verify != nil && !*c.Verify},
		}},
	}
}

func (c revocationConfig) proxy(r *http.Request) (*url.URL, error) {
	host, port := c.HTTPProxyHost, c.HTTPProxyPort
	if r.URL.Scheme == "https" {
		host, port = c.HTTPSProxyHost, c.HTTPSProxyPort
	}
	if host == "" {
		return nil, nil
	}
	return &url.URL{Scheme: "http", Host: net.JoinHostPort(host, strconv.Itoa(port))}, nil
}

// check returns an error if c must be rejected, and otherwise when to check it again (zero for
// never). An intermediate CA that names no responder and no CRL passes in every mode.
func (r *revocation) check(c, issuer *x509.Certificate, leaf bool) (time.Time, error) {
	var s status
	for i, address := range slices.Concat(c.OCSPServer, c.CRLDistributionPoints) {
		cache, subject, fetch := r.crls, "", func() status { return r.fetchCRL(address, issuer) }
		if i < len(c.OCSPServer) {
			cache, subject, fetch = r.responses, c.SerialNumber.String(), func() status { return r.fetchOCSP(address, c, issuer) }
		}
		var err error
		s, err = cache.FindUntil(cache.Key(address, subject, string(issuer.Raw)), func() (status, time.Time, error) {
			s := fetch()
			if s.err != nil {
				r.log.Warn("revocation status is unavailable", "url", address, "error", s.err)
				s.expires = time.Now().Add(failureTTL)
			}
			s.expires = earlier(time.Now().Add(seconds(r.StatusTTL)), s.expires)
			return s, s.expires, nil
		})
		switch {
		case err != nil:
			return time.Time{}, err
		case s.revoked[c.SerialNumber.String()]:
			return time.Time{}, fmt.Errorf("certificate %x is revoked according to %s", c.SerialNumber, address)
		case s.err == nil:
			return s.expires, nil
		}
	}
	if r.Mode == modeStrict && (leaf || s.err != nil) {
		return time.Time{}, cmp.Or(s.err, errors.New("the certificate names no OCSP responder and no CRL"))
	}
	return s.expires, nil
}

func (r *revocation) fetchOCSP(address string, c, issuer *x509.Certificate) status {
	request, err := ocsp.CreateRequest(c, issuer, nil)
	if err != nil {
		return status{err: err}
	}
	body, err := r.download(address, request, maxOCSPBytes)
	if err != nil {
		return status{err: err}
	}
	// The signer is checked here: the library accepts any certificate that the issuer has signed.
	response, err := ocsp.ParseResponseForCert(body, c, nil)
	if err != nil {
		return status{err: err}
	}
	if response.CheckSignatureFrom(issuer) != nil && !delegated(response.Certificate, issuer) {
		return status{err: errors.New("the OCSP response is signed by neither the issuer nor its responder")}
	}
	if response.Status == ocsp.Unknown {
		return status{err: errors.New("the OCSP responder does not know the certificate")}
	}
	return status{
		revoked: map[string]bool{c.SerialNumber.String(): response.Status != ocsp.Good},
		err:     current(response.ThisUpdate, response.NextUpdate), expires: response.NextUpdate,
	}
}

// delegated reports whether responder may sign OCSP responses for issuer (RFC 6960, 4.2.2.2).
func delegated(responder, issuer *x509.Certificate) bool {
	return responder != nil && responder.CheckSignatureFrom(issuer) == nil &&
		slices.Contains(responder.ExtKeyUsage, x509.ExtKeyUsageOCSPSigning) && current(responder.NotBefore, responder.NotAfter) == nil
}

func (r *revocation) fetchCRL(address string, issuer *x509.Certificate) status {
	body, err := r.download(address, nil, maxCRLBytes)
	if err != nil {
		return status{err: err}
	}
	if block, _ := pem.Decode(body); block != nil {
		body = block.Bytes
	}
	// ParseRevocationList rejects version 1, which `openssl ca -gencrl` writes by default.
	list, err := x509.ParseDERCRL(body) //nolint:staticcheck // see above
	if err == nil {
		err = issuer.CheckCRLSignature(list) //nolint:staticcheck // see above
	}
	if err != nil {
		return status{err: fmt.Errorf("invalid CRL: %w", err)}
	}
	content := &list.TBSCertList
	s := status{revoked: map[string]bool{}, err: current(content.ThisUpdate, content.NextUpdate), expires: content.NextUpdate}
	for _, entry := range content.RevokedCertificates {
		s.revoked[entry.SerialNumber.String()] = true
	}
	return s
}

func current(from, to time.Time) error {
	if now := time.Now(); from.After(now.Add(clockSkew)) || !to.IsZero() && now.After(to) {
		return fmt.Errorf("the revocation status is valid only from %s to %s", from.Format(time.RFC3339), to.Format(time.RFC3339))
	}
	return nil
}

// download posts an OCSP request or, without one, gets a CRL.
func (r *revocation) download(address string, ocspRequest []byte, limit int64) ([]byte, error) {
	request, err := http.NewRequest(http.MethodGet, address, bytes.NewReader(ocspRequest))
	if err != nil {
		return nil, err
	}
	if ocspRequest != nil {
		request.Method = http.MethodPost
		request.Header.Set("Content-Type", "application/ocsp-request")
	}
	response, err := r.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s responded with status %d", address, response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, limit+1))
	if int64(len(body)) > limit {
		return nil, fmt.Errorf("the response of %s is larger than %d bytes", address, limit)
	}
	return body, err
}
