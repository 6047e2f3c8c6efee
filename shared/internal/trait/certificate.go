package trait

import (
	"time"

	"github.com/sluice-gateway/sluice/shared/schema"
)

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

// PluginChange is a change of a global plugin entity of the default workspace.
type PluginChange struct {
	// Before is nil if there was none. It may have another ID than After.
	Before, After schema.Object
	// IsMigration means that the change comes with the plugin's MigrationRecord.
	IsMigration bool
	// Exists reports whether an SNI with a name, or an entity of the plugin with a key, exists after the change.
	Exists func(kind, key string) bool
}

// Orders are the certificate orders that start for one reason.
type Orders struct {
	// Text says what happens, and begins with a verb. It contains no secret.
	Text  string
	Names []string
}

// Record is an entity that a plugin keeps for itself. It replaces the one that has the same unique field "key".
type Record struct {
	Kind   string
	Fields schema.Object
}

// OrdersOf calls CertificateOrders for the control plane, which cannot name this package's types.
func (p *Plugin) OrdersOf(before, after schema.Object, isMigration bool, exists func(kind, key string) bool) []Orders {
	return p.CertificateOrders(PluginChange{Before: before, After: after, IsMigration: isMigration, Exists: exists})
}
