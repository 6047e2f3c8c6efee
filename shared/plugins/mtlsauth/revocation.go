package mtlsauth

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/secrets/tokencache"
)

// Values of revocation_check_mode.
const (
	modeSkip       = "SKIP"
	modeBestEffort = "IGNORE_CA_ERROR"
	modeStrict     = "STRICT"
)

const (
	// maxCRLs is the number of CRLs that configs with the same CAs and settings keep.
	maxCRLs   = 64
	clockSkew = 5 * time.Minute
	// defaultValidity limits the age of an OCSP response or CRL without nextUpdate.
	defaultValidity = time.Hour
	// defaultStatusTTL is the default of cert_cache_ttl, almost 17 hours. Kong once documented it as milliseconds.
	defaultStatusTTL = 60000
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
	statusCaches
	log     hclog.Logger
	sources *sources
	known   *knownRevocations
}

// statusCaches are shared by the configs that have the same CAs and fetch statuses in the same way.
type statusCaches struct {
	responses *statusCache[revocationStatus]
	crls      *statusCache[downloadedCRL]
}

// lookup is one search for the status of a certificate.
type lookup struct {
	*revocationChecker
	ctx context.Context //nolint:containedctx // lives for one call
	// optional is set once the certificate has a good status. Further servers then get only a brief wait.
	optional bool
}

// revocationStatus is the revocation status of one certificate, from OCSP or CRLs.
type revocationStatus struct {
	revoked, onHold bool
	// unverified is set if the signature of the OCSP response or CRL is invalid. An unverified
	// revocation still rejects the certificate, but is not added to knownRevocations.
	unverified bool
	// unknown is set if a current OCSP response says that the responder does not know the certificate.
	unknown bool
	// unconfirmed is set if the status has not expired, but its server failed to refresh it.
	unconfirmed bool
	// err is set if the certificate is not revoked, but its status could not be confirmed.
	err           error
	asOf, expires time.Time
}

func newRevocationChecker(env pdk.Env, c revocationConfig, cas []string) *revocationChecker {
	r := &revocationChecker{revocationConfig: c, log: env.Logger()}
	r.known, _ = env.Shared("revocations", newKnownRevocations).(*knownRevocations)

	c.Mode = ""                // decides only what follows from a status
	key, _ := pdk.SharedKey(c) // never fails for strings and numbers
	r.sources, _ = env.Shared("sources/"+key, func() any { return c.newSources(env.TrustedRoots()) }).(*sources)

	background, _ := env.Shared("refresher", newRefresher).(*refresher)
	responses := tokencache.Shared[entry[revocationStatus]](env, "ocsp")
	trust, _ := pdk.SharedKey(slices.Sorted(slices.Values(cas)))
	r.statusCaches, _ = env.Shared("statuses/"+key+trust, func() any { return c.newCaches(background, responses) }).(statusCaches)
	return r
}

func (c revocationConfig) newCaches(background *refresher, responses *tokencache.Cache[entry[revocationStatus]]) statusCaches {
	// Nobody wants a revocation to wait for the default of cert_cache_ttl, which stored configs spell out.
	interval := seconds(c.StatusTTL)
	if c.StatusTTL == defaultStatusTTL {
		interval = statusRefresh
	}

	scope := tokencache.Scope(rand.Uint64())
	crls, _ := lru.New[string, entry[downloadedCRL]](maxCRLs) // fails only for sizes below 1
	return statusCaches{
		responses: &statusCache[revocationStatus]{
			load: func(key string) (entry[revocationStatus], bool) { return responses.Get(scope, key) },
			store: func(key string, e entry[revocationStatus]) {
				responses.Store(scope, tokencache.Item[entry[revocationStatus]]{Token: key, Value: e, Expires: e.expires.Unix()})
			},
			interval:  interval,
			refresher: background,
			flights:   map[string]*flight[revocationStatus]{},
		},
		crls: &statusCache[downloadedCRL]{
			load:      crls.Get,
			store:     func(key string, e entry[downloadedCRL]) { crls.Add(key, e) },
			interval:  interval,
			refresher: background,
			flights:   map[string]*flight[downloadedCRL]{},
		},
	}
}

func (c revocationConfig) newSources(roots *x509.CertPool) *sources {
	verification := tlsclient.ByField("ssl_verify", c.Verify == nil || *c.Verify)
	transport := dial.NewTransport(0)
	transport.Proxy = c.proxy
	transport.DisableKeepAlives = true
	verification.Secure(transport, roots)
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
		// Other requests share the result, so the lookup does not end with this one.
		s = lookup{revocationChecker: r, ctx: context.Background()}.status(c, issuer, leaf)
	}

	revoked := r.known.update(c, issuer, s)
	switch {
	case revoked:
		return time.Time{}, errors.Join(fmt.Errorf("certificate %x is revoked", c.SerialNumber), s.err)
	case r.Mode == modeStrict && s.err != nil:
		return time.Time{}, s.err
	}
	return s.expires, nil
}

// status queries the OCSP responders of c and then its CRLs, until one gives a definite status. A good
// status that is unconfirmed counts, unless a later server knows better.
func (l lookup) status(c, issuer *x509.Certificate, leaf bool) (s revocationStatus) {
	if leaf {
		s.err = errors.New("the certificate names no OCSP responder and no CRL")
	}
	for _, address := range c.OCSPServer {
		s = s.followedBy(l.ocspStatus(address, c, issuer))
		confirmed := s.err == nil && !s.unconfirmed
		if s.revoked || confirmed {
			return s
		}
		l.optional = s.err == nil
	}
	if len(c.CRLDistributionPoints) == 0 {
		return s
	}
	return s.followedBy(l.crlStatus(c, issuer))
}

// followedBy returns next, the status from the next server, unless that server failed and s is still good.
func (s revocationStatus) followedBy(next revocationStatus) revocationStatus {
	expires := earlier(next.expires, s.expires) // the earlier server may recover, and be more current
	failed := next.err != nil && !next.revoked && !next.unknown
	if failed && s.unconfirmed && s.err == nil {
		next = s
	}
	next.expires = expires
	return next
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
