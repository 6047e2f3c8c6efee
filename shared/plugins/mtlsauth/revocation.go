package mtlsauth

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/logincache"
	"github.com/sluice-gateway/sluice/shared/tlsclient"
)

// Values of revocation_check_mode.
const (
	modeSkip       = "SKIP"
	modeBestEffort = "IGNORE_CA_ERROR"
	modeStrict     = "STRICT"
)

const (
	maxCRLs   = 32
	clockSkew = 5 * time.Minute
	// defaultValidity limits the age of an OCSP response or CRL without nextUpdate.
	defaultValidity = time.Hour
	// defaultStatusTTL is the default of cert_cache_ttl, almost 17 hours. Kong once documented it as milliseconds.
	defaultStatusTTL = 60000
	// maxConfirmed is the number of certificates per config that outlast an outage of their CA in mode STRICT.
	maxConfirmed = 200_000
)

// statusRefresh is how often a status is fetched again under defaultStatusTTL. Tests shorten it.
var statusRefresh = time.Minute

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

// revocationChecker checks certificates by OCSP, then by CRL. It requests only URLs found in verified
// certificates.
type revocationChecker struct {
	revocationConfig
	log       hclog.Logger
	sources   *sources
	responses *logincache.Cache[revocationStatus]
	crls      *auth.Results[fetchedCRL]
	known     *knownRevocations
	// confirmed holds the expiry of each certificate's last good status, in mode STRICT.
	confirmed *lru.Cache[string, time.Time]
}

// revocationStatus is the revocation status of one certificate, from OCSP or CRLs.
type revocationStatus struct {
	revoked, onHold bool
	// unverified is set if the signature of the OCSP response or CRL is invalid. An unverified
	// revocation still rejects the certificate, but is not added to knownRevocations.
	unverified bool
	// err is set if the certificate is not revoked, but its status could not be confirmed.
	err           error
	asOf, expires time.Time
}

func newRevocationChecker(env pdk.Env, c revocationConfig) *revocationChecker {
	known, _ := env.Shared("revocations", newKnownRevocations).(*knownRevocations)
	key, _ := pdk.SharedKey(c) // never fails for strings and numbers
	shared, _ := env.Shared("sources/"+key, func() any { return c.newSources(env.TrustedRoots()) }).(*sources)
	confirmed, _ := lru.New[string, time.Time](maxConfirmed) // fails only for sizes below 1
	return &revocationChecker{
		confirmed:        confirmed,
		revocationConfig: c,
		log:              env.Logger(),
		known:            known,
		sources:          shared,
		responses:        logincache.New(logincache.SharedTable[revocationStatus](env, "ocsp")),
		crls:             auth.NewResults[fetchedCRL](maxCRLs, 0),
	}
}

func (c revocationConfig) newSources(roots *x509.CertPool) *sources {
	verification := tlsclient.ByField("ssl_verify", c.Verify == nil || *c.Verify)
	transport := dial.NewTransport(0)
	transport.Proxy = c.proxy
	transport.DisableKeepAlives = true
	transport.TLSClientConfig = &tls.Config{RootCAs: roots, InsecureSkipVerify: verification.Skip} //nolint:gosec // follows ssl_verify
	return &sources{client: dial.NewClient(verification.Transport(transport), cmp.Or(seconds(c.Timeout/1000), 30*time.Second)), byURL: map[string]*source{}}
}

func (c revocationConfig) proxy(r *http.Request) (*url.URL, error) {
	host := c.HTTPProxyHost
	port := c.HTTPProxyPort
	if r.URL.Scheme == "https" {
		host = c.HTTPSProxyHost
		port = c.HTTPSProxyPort
	}
	if host == "" {
		return nil, nil
	}
	return &url.URL{Scheme: "http", Host: net.JoinHostPort(host, strconv.Itoa(port))}, nil
}

// check returns an error if c must be rejected. Otherwise it returns when to check c again, or the zero
// time for never. An intermediate CA without an OCSP responder or CRL passes in every mode.
func (r *revocationChecker) check(c, issuer *x509.Certificate, leaf bool) (time.Time, error) {
	s := revocationStatus{revoked: true}
	if !r.known.isRevoked(c, issuer) {
		var err error
		if s, err = r.status(c, issuer, leaf); err != nil {
			return time.Time{}, err
		}
	}

	revoked := r.known.update(c, issuer, s)
	switch {
	case revoked:
		return time.Time{}, errors.Join(fmt.Errorf("certificate %x is revoked", c.SerialNumber), s.err)
	case r.Mode == modeStrict:
		if confirmed := r.confirm(certificateKey(c, issuer), s); !confirmed {
			return time.Time{}, s.err
		}
	}
	return r.refreshTime(s.expires), nil
}

// confirm records a good status, and reports whether a certificate has one that has not expired. A failed
// refresh thus refuses nobody before cert_cache_ttl or the status's nextUpdate.
func (r *revocationChecker) confirm(key string, s revocationStatus) bool {
	last, _ := r.confirmed.Get(key)
	if s.err != nil {
		return time.Now().Before(last)
	}
	if s.expires.After(last) {
		r.confirmed.Add(key, s.expires)
	}
	return true
}

// refreshTime returns when to fetch a status again that expires at the given time, or never if that is zero.
// Nobody wants a revocation to wait for the default of cert_cache_ttl, which stored configs spell out.
func (r *revocationChecker) refreshTime(expires time.Time) time.Time {
	if r.StatusTTL != defaultStatusTTL {
		return expires
	}
	return earlier(time.Now().Add(statusRefresh), expires)
}

// status queries the OCSP responders of c and then its CRLs, until one gives a definite status. An
// error means that too many checks are pending.
func (r *revocationChecker) status(c, issuer *x509.Certificate, leaf bool) (s revocationStatus, err error) {
	if leaf {
		s.err = errors.New("the certificate names no OCSP responder and no CRL")
	}
	for _, address := range c.OCSPServer {
		s, err = r.ocspStatus(address, c, issuer)
		if err != nil || s.revoked || s.err == nil {
			return s, err
		}
	}
	if len(c.CRLDistributionPoints) == 0 {
		return s, nil
	}
	retry := s.expires // keep the OCSP retry time, because the responder may be more current than the CRL
	s, err = r.crlStatus(c, issuer)
	s.expires = earlier(s.expires, retry)
	return s, err
}

// cacheExpiry returns until when a download from an address counts, and logs a failure.
func (r *revocationChecker) cacheExpiry(address string, expires time.Time, err error) time.Time {
	if err != nil {
		r.log.Warn("revocation status is unavailable", "url", address, "error", err)
		expires = time.Now().Add(failureTTL)
	}
	return earlier(time.Now().Add(seconds(r.StatusTTL)), expires)
}

// checkFreshness returns when an OCSP response or CRL expires, and an error if it is not currently
// valid.
func checkFreshness(thisUpdate, nextUpdate time.Time) (time.Time, error) {
	if nextUpdate.IsZero() {
		nextUpdate = thisUpdate.Add(defaultValidity)
	}
	if inFuture(thisUpdate) || time.Now().After(nextUpdate) {
		return nextUpdate, fmt.Errorf("the revocation status is valid only from %s to %s", thisUpdate.Format(time.RFC3339), nextUpdate.Format(time.RFC3339))
	}
	return nextUpdate, nil
}

func inFuture(t time.Time) bool { return time.Until(t) > clockSkew }
