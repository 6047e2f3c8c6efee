package trait

import (
	"encoding/json"
	"fmt"
	"iter"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin holds the traits of one plugin. SendsSecrets and SecretAccess are required; package secrets/flow applies them.
// Each function may be nil.
type Plugin struct {
	// SendsSecrets is where the plugin sends the secrets of its config, as part of the proxied request.
	SendsSecrets Destination
	// IsProviderHost reports whether a call may go to a host that the config does not name. It is required with [ToProvider].
	IsProviderHost func(host string) bool
	// SecretSources are the config fields whose secrets are sent, or nil for all.
	SecretSources []string
	// ReachesOnlyByLua means that the plugin reaches the node only through the Lua code in its config.
	ReachesOnlyByLua bool
	// ChangesOnlyByLua means that the plugin changes the request only through the Lua code in its config.
	ChangesOnlyByLua bool

	// Cloneable means that cloned_plugins can give the plugin a second name, because two of its configs can run on one request.
	Cloneable bool
	// CloneOf is the name of a clone's original. Plugins leave it empty.
	CloneOf string

	// Credentials, if not nil, returns the names under which a config reads or sends credentials.
	Credentials func(config json.RawMessage) Credentials

	// SecretAccess is what the author of a config can do with a secret that another plugin sends.
	SecretAccess Access
	// ReadsIf and RedirectsIf, if not nil, select the plugin entities that have that access instead.
	ReadsIf, RedirectsIf func(plugin schema.Object) bool

	// ControlPlaneSecrets means that only the control plane uses the config's secrets. A data plane builds the config
	// with the references that it cannot resolve left in place.
	ControlPlaneSecrets bool
	// CheckLogins, if not nil, asks the control plane for those of its own credentials that a plugin entity uses.
	CheckLogins func(plugin schema.Object, logins Logins) error

	// Purges is set by a plugin that caches responses in the memory of nodes.
	Purges *Purges
	// HostIsServerName means that the plugin accepts a client certificate only if the TLS server name is the
	// request's host. Handshakes then request one only for the hosts of the route's expression.
	HostIsServerName bool

	// NeedsCountries, if not nil, reports whether a config cannot do its job without the setting geoip_database.
	// It must be quick, because a node without the setting calls it for every config after a change.
	NeedsCountries func(config json.RawMessage) bool

	// NodeFile is set by a plugin that reads a file on the data planes, and loads even if that is unusable.
	NodeFile *NodeFile

	// ChecksAddress, if not nil, reports whether a config allows or denies clients by their addresses.
	ChecksAddress func(config json.RawMessage) bool

	// IgnoredInput, if not nil, returns the parts of a valid config's values that have no effect.
	IgnoredInput func(config schema.Object) []IgnoredInput

	// Offers returns the names that a valid plugin entity serves, and Selects those that it expects other plugins to serve.
	Offers, Selects func(plugin schema.Object) []Names

	// CountsFailedLogins reports whether a plugin entity is meant to limit the requests that authentication refuses.
	CountsFailedLogins func(plugin schema.Object) bool

	// ExportsSpans means that the log phase exports the node's spans. A config without that phase needs none.
	ExportsSpans bool

	// Anonymous is the path of the field that names the consumer to use when authentication fails, or "".
	Anonymous string
	// OptionalLogin means that an authentication plugin never refuses a request for lacking a credential.
	OptionalLogin bool
	// OptionalLoginIf, if not nil, selects the plugin entities of which that is true.
	OptionalLoginIf func(plugin schema.Object) bool
	// NamesGroups, if not nil, reports whether a plugin entity gives a request groups that need no stored ACL.
	NamesGroups func(plugin schema.Object) bool
	// VerifiesTokens means that the plugin calls pdk.Exchange.SetClaims for the tokens that it accepts.
	VerifiesTokens bool
	// ChecksCaller means that the plugin can refuse a request for who its consumer is.
	ChecksCaller bool
	// NoGuard means that the plugin's job is not to refuse requests, although its role is authorization.
	NoGuard bool
	// ChecksSignature means that the plugin refuses unsigned requests, although its role is not authentication.
	ChecksSignature bool
	// EndsRequests means that the plugin responds to every request that it runs on.
	EndsRequests bool
	// Stage, if not nil, returns the stage that a config asks for. The config may be nil.
	Stage func(config json.RawMessage) Stage
	// CallsServer means that the access phase calls a server, although the plugin is no guard.
	CallsServer bool
	// GuardsEndpoints means that the plugin also decides on a login's own endpoints, such as the one that issues tokens.
	GuardsEndpoints bool
	// AnswersPreflights means that the plugin can respond to a CORS preflight.
	AnswersPreflights bool
	// RedirectsClient means that the plugin responds to every request that it runs on with a redirect.
	RedirectsClient bool
	// Job is what a plugin that refuses requests has in common with those that can take its place.
	Job Job
	// Trigger is the path of a field that, like a condition, limits a config to some requests, or "".
	Trigger string
	// Denials are the lists of a config that deny or remove by name, or that deny all that they do not name.
	Denials []Denial

	// Proof is the path of the field against which a client's proof is checked, or "".
	Proof string
	// OldestWins means that data planes prefer the oldest of several configs, so a dump keeps their ages.
	OldestWins bool
	// AlwaysDumped are the paths of fields that a dump has even with their defaults, because decK requires them.
	AlwaysDumped []string
	// CertificateTag marks the certificates and SNIs that the plugin writes. A sync leaves them alone.
	CertificateTag string
	// CertificatePolicy is set by a plugin that serves the certificates in its own entities; see [Entity.Certificate].
	CertificatePolicy func(plugin schema.Object) CertificatePolicy
	// CertificateOrders returns the orders that a change starts, for its preview.
	CertificateOrders func(PluginChange) []Orders
	// MigrationRecord returns the entity that a migration must write with a plugin entity of the default workspace, so that
	// it starts no order, or nil. before is nil for a new plugin entity.
	MigrationRecord func(before, after schema.Object) *Record
	// IsQuotable reports whether an error may quote a value of a secret field.
	IsQuotable func(value string) bool
	// Audit logs weaknesses of the plugin's stored entities when a control plane starts. It gets the ID and
	// body of each entity, which are valid only until the next iteration.
	Audit func(log hclog.Logger, stored iter.Seq2[string, []byte])
}

// AreDeclared reports whether these are the traits of a bundled plugin.
func (p *Plugin) AreDeclared() bool { return p.SendsSecrets != 0 }

// InStage returns [Plugin.Stage] for a plugin whose configs all ask for one stage.
func InStage(stage Stage) func(json.RawMessage) Stage {
	return func(json.RawMessage) Stage { return stage }
}

// NodeFile describes a file that a plugin's config names.
type NodeFile struct {
	// Field is the path of the field that names the file.
	Field string
	// Check reads the file, and returns why the plugin cannot use it. The error is an os.ErrNotExist if a missing file
	// may be the cause.
	Check func(path string) error
}

// Logins is pdk.LoginReader.
type Logins interface {
	KubernetesToken(path string) (string, error)
	CheckLogin(cloud string) error
}

// Job is a kind of protection that several plugins give. The zero value is one that no other plugin gives.
type Job uint8

// Jobs. Authentication is a role.
const (
	LimitsRate Job = iota + 1
	ValidatesRequests
)

// IgnoredInput is a part of a value that has no effect. What is a noun phrase, Reason a clause and Fix a sentence.
// None has a secret.
type IgnoredInput struct{ What, Reason, Fix string }

// Destination is where a plugin's secret goes. The zero value is undeclared.
type Destination uint8

// Destinations.
const (
	// ToService is wherever the request goes.
	ToService Destination = iota + 1
	// ToProvider is an AI provider that the plugin chooses in place of the route's service.
	ToProvider
	// ToRoutes is any route of the workspace, in a subrequest.
	ToRoutes
	// Nowhere means that no secret is put on a proxied request.
	Nowhere
)

// ToProvider reports whether d is [ToProvider].
func (d Destination) ToProvider() bool { return d == ToProvider }

// ToRoutes reports whether d is [ToRoutes].
func (d Destination) ToRoutes() bool { return d == ToRoutes }

// Access is what the author of a config can do with another plugin's secret. The zero value is undeclared.
type Access uint8

// Levels of access.
const (
	// Redirects means that the author can get the secret, whichever plugin runs first.
	Redirects Access = iota + 1
	// Reads means that the author can get it if the other plugin runs first.
	Reads
	// Logs means that the author gets the request's log entry.
	Logs
	// Blind means that the author cannot get it.
	Blind
)

// Purges describes the commands that drop a cache's entries. The control plane replays them to nodes that missed them.
type Purges struct {
	// Commands are their names. Without arguments, the first one drops all.
	Commands []string
	// MemoryOnly limits the arguments of a purge, which may be nil, to the node's own memory.
	MemoryOnly func(arguments json.RawMessage) json.RawMessage
	// Shared means that entries can also be in a server that all nodes use.
	Shared bool
}

// ConfigSets returns a test for whether a plugin entity sets any of the config fields.
func ConfigSets(fields ...string) func(plugin schema.Object) bool {
	return func(plugin schema.Object) bool {
		return slices.ContainsFunc(fields, func(field string) bool {
			v := schema.Get(plugin, "config."+field)
			return v != nil && v != false
		})
	}
}

// AnyString reports whether a string in a decoded JSON value matches.
func AnyString(v any, matches func(string) bool) bool {
	switch v := v.(type) {
	case string:
		return matches(v)
	case []any:
		return slices.ContainsFunc(v, func(element any) bool { return AnyString(element, matches) })
	case schema.Object:
		for _, member := range v {
			if AnyString(member, matches) {
				return true
			}
		}
	}
	return false
}

// CountsOnly401 returns [Plugin.CountsFailedLogins] for a limiter that, while a config field is ip, counts 401 and at most 403.
func CountsOnly401(identifier string) func(plugin schema.Object) bool {
	return func(plugin schema.Object) bool {
		statuses, _ := schema.Get(plugin, "config.counted_statuses").([]any)
		is401 := func(status any) bool { return fmt.Sprint(status) == "401" }
		isOther := func(status any) bool { return !is401(status) && fmt.Sprint(status) != "403" }
		return schema.Get(plugin, "config."+identifier) == "ip" && slices.ContainsFunc(statuses, is401) && !slices.ContainsFunc(statuses, isOther)
	}
}
