package transport

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
)

// CertificateRequest says how an endpoint answered the upstream's request for a client certificate.
type CertificateRequest uint32

// Answers to a request for a client certificate.
const (
	CertificateNotRequested CertificateRequest = iota
	CertificateMissing
	CertificateSent
)

// CertificateRequest returns the answer in the latest handshake in which the upstream requested a client certificate.
func (e *Endpoint) CertificateRequest() CertificateRequest {
	return CertificateRequest(e.certificateRequest.Load())
}

// watchCertificateRequests makes c record requests for a client certificate. With TLS 1.2, the alert that
// follows a missing one is only "handshake failure".
func (e *Endpoint) watchCertificateRequests(c *tls.Config) {
	get := c.GetClientCertificate
	if get == nil && len(c.Certificates) > 0 {
		return // crypto/tls chooses among them
	}
	c.GetClientCertificate = func(request *tls.CertificateRequestInfo) (pair *tls.Certificate, err error) {
		pair = new(tls.Certificate)
		if get != nil {
			pair, err = get(request)
		}
		answer := CertificateMissing
		if err == nil && len(pair.Certificate) > 0 {
			answer = CertificateSent
		}
		e.certificateRequest.Store(uint32(answer))
		return pair, err
	}
}

// errorPages are sentences in the 400 and 403 responses with which servers refuse a connection. Nothing else
// of a body is ever quoted, because it can hold secrets.
var errorPages = [...]string{
	"The plain HTTP request was sent to HTTPS port",  // nginx
	"Client sent an HTTP request to an HTTPS server", // Go
	"No required SSL certificate was sent",           // nginx
	"The SSL certificate error",                      // nginx
	"Missing ALPN Protocol, expected `h2`",           // Node.js
}

// errorPageBytes is how much of a body is searched for errorPages.
const errorPageBytes = 512

// findErrorPage returns the element of errorPages that occurs at the start of a body, or "".
//
//go:noinline
func findErrorPage(body []byte) string {
	body = body[:min(len(body), errorPageBytes)]
	for _, sentence := range errorPages {
		if bytes.Contains(body, []byte(sentence)) {
			return sentence
		}
	}
	return ""
}

// headersTooLarge returns the error for response headers that together exceed limit, in bytes.
//
//go:noinline
func headersTooLarge(limit int) error {
	return fmt.Errorf("response headers are larger than %d bytes; raise nginx_proxy_proxy_buffer_size above that", limit)
}

// Wire formats by which describeBadHead recognizes other protocols.
const (
	tlsAlert      = "\x15\x03"                 // record type and major version
	http2Settings = "\x04\x00\x00\x00\x00\x00" // frame type, flags and stream, after a length of 3 bytes
	http2GoAway   = "\x07\x00\x00\x00\x00\x00"
)

// describeBadHead turns err, the error from parsing the response headers in head, into an error that describes
// what the upstream sent. maxLine is the limit on one line, in bytes.
//
//go:noinline
func describeBadHead(err error, head []byte, maxLine int) error {
	frame := head[min(len(head), 3):]
	switch {
	case bytes.HasPrefix(head, []byte(tlsAlert)):
		return ErrSpeaksTLS
	case bytes.HasPrefix(frame, []byte(http2Settings)), bytes.HasPrefix(frame, []byte(http2GoAway)):
		return ErrSpeaksHTTP2
	case !bytes.HasPrefix(head, []byte("HTTP/1.")):
		return fmt.Errorf(`response begins with %+.8q, expected "HTTP/1."`, head) // a longer quote could reveal a secret
	case errors.Is(err, message.ErrHeaderTooLarge):
		for line := range bytes.Lines(head) {
			if name, _, found := bytes.Cut(line, []byte(":")); found && len(line) > maxLine {
				return fmt.Errorf("response header %+.40q has %d bytes, more than nginx_proxy_proxy_buffer_size (%d)", name, len(line), maxLine)
			}
		}
		return headersTooLarge(maxLine)
	}
	return fmt.Errorf("invalid response: %w", err)
}
