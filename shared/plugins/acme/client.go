package acme

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/dial/retry"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
)

const (
	// requestTimeout bounds the wait for the headers of a response from the CA.
	requestTimeout = 30 * time.Second
	// shortRetryAfter is the longest Retry-After that an order waits for instead of failing.
	shortRetryAfter = 5 * time.Second
	// maxRetryAfter bounds a Retry-After. Let's Encrypt's longest rate limits last a week.
	maxRetryAfter = 7 * day
)

// caClient talks to the CA for one order or query. It is not safe for concurrent use.
type caClient struct {
	*acme.Client // set by discover
	directory    acme.Directory
	transport    *caTransport
}

func newCAClient(roots *x509.CertPool) *caClient {
	t := dial.NewTransport(10 * time.Second)
	t.Proxy = http.ProxyFromEnvironment
	t.ForceAttemptHTTP2 = true
	t.TLSHandshakeTimeout = 10 * time.Second
	t.ResponseHeaderTimeout = requestTimeout
	tlsclient.Verification{}.Secure(t, roots)
	return &caClient{transport: &caTransport{next: t, byURL: map[string]outcome{}}}
}

func (ca *caClient) close() { ca.transport.next.CloseIdleConnections() }

// discover reads the ACME directory at api_uri. RFC 8555 allows any directory URL, and Kong also accepts a
// URL without its final /directory, so it tries the URL with and without that suffix.
func (ca *caClient) discover(ctx context.Context, apiURI string) error {
	candidates := []string{apiURI}
	if u, err := url.Parse(apiURI); err == nil && !strings.HasSuffix(u.Path, "/directory") {
		completed := u.JoinPath("directory").String()
		candidates = []string{apiURI, completed}
		if len(u.Path) <= 1 {
			candidates = []string{completed, apiURI}
		}
	}

	var failures, err error
	for _, candidate := range candidates {
		ca.Client = &acme.Client{Directory: candidate, HTTPClient: dial.NewClient(ca.transport, 2*requestTimeout), UserAgent: "sluice"}
		ca.directory, err = ca.GetDirectory(ctx)
		if err == nil {
			return nil
		}

		failures = errors.Join(failures, err)
		// Do not try the other URL if the CA is down, or returns an error other than 404 at /directory.
		last := ca.transport.last
		down := last.status == 0 || !last.retryAt.IsZero()
		refused := candidate != apiURI && last.status >= http.StatusBadRequest && last.status != http.StatusNotFound
		if down || refused {
			break
		}
	}

	ca.transport.last.outage = failures
	return fmt.Errorf("read the directory: %w", failures)
}

// checkProfile returns an error unless the CA's directory offers a profile, or name is "".
func (ca *caClient) checkProfile(name string) error {
	var offered []string
	if meta := ca.directory.Meta; meta != nil {
		offered = slices.Sorted(maps.Keys(meta.Profiles))
	}

	switch {
	case name == "" || slices.Contains(offered, name):
		return nil
	case len(offered) == 0:
		return fmt.Errorf("config.profile is %q, but the CA offers no profiles", name)
	}
	return fmt.Errorf("config.profile is %q, but the CA offers only %s", name, strings.Join(offered, ", "))
}

// download returns the chains of a certificate, the default first.
func (ca *caClient) download(ctx context.Context, account acme.Account, certURL string) ([]acme.Certificate, error) {
	usual := ca.HTTPClient
	ca.HTTPClient = dial.NewClient(withoutARI{ca.transport}, usual.Timeout)
	defer func() { ca.HTTPClient = usual }()
	return ca.GetCertificateChain(ctx, account, certURL)
}

// withoutARI responds with an unused window to the ARI query that acmez makes for each downloaded chain,
// its only GET. A failing ARI endpoint would otherwise delay the new certificate.
type withoutARI struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t withoutARI) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet {
		return t.next.RoundTrip(r)
	}
	const body = `{"suggestedWindow":{"start":"2000-01-01T00:00:00Z","end":"2000-01-02T00:00:00Z"}}`
	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// report records the CA's health, if it was called. The next call follows after wait.
func (ca *caClient) report(health *retry.Health, wait time.Duration) {
	if len(ca.transport.byURL) > 0 {
		health.ReportRetry(ca.transport.last.outage, wait)
	}
}

// outcome is the result of a request to the CA.
type outcome struct {
	status  int       // 0 without a response
	outage  error     // nil if the CA did its job, even by refusing
	retryAt time.Time // from the Retry-After of an error response
}

// caTransport keeps acmez from repeating a request after a timeout or before its Retry-After, which acmez
// neither obeys nor returns for errors. It also truncates response bodies at maxResponseBytes.
type caTransport struct {
	next  *http.Transport
	last  outcome
	byURL map[string]outcome
}

// RoundTrip implements http.RoundTripper.
func (t *caTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	t.last = t.byURL[r.URL.String()]
	if err := t.last.awaitRetry(r.Context()); err != nil {
		return nil, err
	}
	response, err := t.next.RoundTrip(r)
	t.last = outcome{outage: err}
	if err == nil {
		t.last = outcomeOf(response)
		response.Body = struct {
			io.Reader
			io.Closer
		}{io.LimitReader(response.Body, maxResponseBytes), response.Body}
	}
	t.byURL[r.URL.String()] = t.last
	return response, err
}

// awaitRetry returns nil once the request may be repeated.
func (o outcome) awaitRetry(ctx context.Context) error {
	if os.IsTimeout(o.outage) {
		return o.outage
	}
	wait := time.Until(o.retryAt)
	if wait > shortRetryAfter {
		return fmt.Errorf("the CA responded %d, with Retry-After %s", o.status, wait.Round(time.Second))
	}
	retry.Sleep(ctx, wait)
	return ctx.Err()
}

func outcomeOf(response *http.Response) outcome {
	o := outcome{status: response.StatusCode}
	if o.status < http.StatusBadRequest {
		return o
	}
	// A refusal or rate limit may concern only the host that is ordered.
	failure := retry.StatusFailure(retry.CallerRequest, o.status, response.Header)
	if failure.Class.IsOutage() {
		failure.Err = fmt.Errorf("the CA responded %d", o.status)
		o.outage = failure
	}
	if failure.RetryAfter > 0 {
		o.retryAt = time.Now().Add(min(failure.RetryAfter, maxRetryAfter))
	}
	return o
}
