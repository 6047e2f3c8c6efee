package trait

import "time"

// Certificate is what one entity says about the certificate of a host. It contains no secret.
type Certificate struct {
	// Host is "" for a Failure that concerns all hosts.
	Host string
	// Chain is the certificate that data planes serve, in PEM, or "".
	Chain string
	// Failure says why the plugin keeps failing to get a new certificate, as a sentence without a period, or is "".
	Failure string
}

// CertificatePolicy is what a plugin's config does with its certificates. All fields are required.
type CertificatePolicy struct {
	// Serves reports whether the certificate of a host is in use.
	Serves func(host string) bool
	// RenewBefore returns how long before its expiry a certificate is renewed at the latest.
	RenewBefore func(lifetime time.Duration) time.Duration
}
