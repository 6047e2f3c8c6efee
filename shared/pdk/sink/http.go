// Package sink delivers batches of a queue over HTTP, over a stream such as TCP or TLS,
// and as datagrams. A sink owns its connections and is used again after any error. It
// refuses to retry beyond a connection that went stale: the queue does that.
package sink

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk/queue"
	"github.com/sluice-gateway/sluice/shared/tlsclient"
)

// HTTPOptions of an HTTP sink.
type HTTPOptions struct {
	// URL that bodies are sent to; its user information is not used.
	URL string
	// Method; "" means POST.
	Method string
	// Header of each request.
	Header http.Header
	// Connect, Send and Read bound the connection, the sending and the wait for an answer;
	// 0 means 60s.
	Connect, Send, Read time.Duration
	// Idle is how long an unused connection stays; 0 means 60s.
	Idle time.Duration
	// Verify checks the server's certificate by TrustedRoots; nil means the machine's own.
	Verify       bool
	TrustedRoots *x509.CertPool
	// ClientCertificate returns the certificate for mTLS; nil presents none.
	ClientCertificate func(*tls.CertificateRequestInfo) (*tls.Certificate, error)
	// Taken tells which answers mean that a body was taken; nil means those below 300.
	Taken func(status int) bool
	// Retryable reports whether a failed status is retried; nil means 408, 429 and all outside 4xx.
	Retryable func(status int) bool
	// OnSuccess receives the body of a successful response; nil discards it.
	OnSuccess func(body []byte)
}

// HTTP sends bodies to one URL. It is safe for concurrent use.
type HTTP struct {
	o      HTTPOptions
	client *http.Client
}

// shown is how much of the body of a refusal is told.
const shown = 200

// NewHTTP makes a sink. Nothing is dialled before the first body.
func NewHTTP(o HTTPOptions) *HTTP {
	for _, d := range []*time.Duration{&o.Connect, &o.Send, &o.Read, &o.Idle} {
		if *d <= 0 {
			*d = time.Minute
		}
	}
	if o.Method == "" {
		o.Method = http.MethodPost
	}
	if o.Retryable == nil {
		o.Retryable = retryable
	}
	if o.Taken == nil {
		o.Taken = func(status int) bool { return status < 300 }
	}
	return &HTTP{o: o, client: tlsclient.HTTP(tlsclient.HTTPOptions{
		Connect: o.Connect, Read: o.Read, Idle: o.Idle, Verify: o.Verify, Roots: o.TrustedRoots, ClientCertificate: o.ClientCertificate,
	})}
}

// Send sends a body.
func (h *HTTP) Send(ctx context.Context, body []byte) error {
	ctx, stop := context.WithTimeout(ctx, h.o.Connect+h.o.Send+h.o.Read)
	defer stop()
	r, err := http.NewRequestWithContext(ctx, h.o.Method, h.o.URL, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("create request: %w", err)
	}
	r.Header = h.o.Header.Clone()
	answer, err := h.client.Do(r)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err // what the URL holds is nobody's business
		}
		return fmt.Errorf("send request to %s: %w", r.URL.Host, err)
	}
	defer func() { _ = answer.Body.Close() }()
	// The status decides: a resend after a broken response body would duplicate the batch.
	response, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<20))
	if !h.o.Taken(answer.StatusCode) {
		return &queue.Refusal{
			Err:        fmt.Errorf("request returned status code %d and body %q", answer.StatusCode, response[:min(len(response), shown)]),
			Permanent:  !h.o.Retryable(answer.StatusCode),
			RetryAfter: retryAfter(answer.Header.Get("Retry-After")),
		}
	}
	if h.o.OnSuccess != nil {
		h.o.OnSuccess(response)
	}
	return nil
}

func retryable(status int) bool {
	return status/100 != 4 || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
}

// retryAfter reads seconds or an HTTP date. Anything else is 0.
func retryAfter(value string) time.Duration {
	if n, err := strconv.ParseUint(value, 10, 32); err == nil {
		return time.Duration(n) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return max(time.Until(at), 0)
	}
	return 0
}

// Close closes the connections.
func (h *HTTP) Close() error {
	h.client.CloseIdleConnections()
	return nil
}
