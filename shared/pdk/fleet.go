package pdk

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Fleet is a plugin's API on the control plane. It sends commands to the connected data planes, and
// reads and writes their configuration. It is safe for concurrent use.
type Fleet interface {
	// Broadcast sends the command name to the plugin called target on all connected nodes, and waits
	// for their replies until ctx is done. Nodes that did not reply have Err set. See [Plugin.Command].
	Broadcast(ctx context.Context, target, name string, arguments any) []NodeReply
	// Plugin returns the config of the plugin entity with the given ID. ok is false if there is no such
	// entity with that plugin name.
	Plugin(id, name string) (config json.RawMessage, ok bool)
	Records
}

// SecretReader resolves vault references on the control plane. The control plane's [Fleet] implements it.
// A secret is never empty.
//
// For bundled plugins.
type SecretReader interface {
	// LocalSecret reads only the environment and files.
	LocalSecret(ctx context.Context, reference string) (string, error)
	// Secret also logs in to a vault's server.
	Secret(ctx context.Context, reference string) (string, error)
}

// LoginReader gives a plugin the control plane's own credentials, if a config may use them. The control plane's [Fleet] implements it.
//
// For bundled plugins.
type LoginReader interface {
	// KubernetesToken reads a token file. An empty path means the token of the pod's service account.
	KubernetesToken(path string) (string, error)
	// CheckLogin must succeed before the control plane's identity at a cloud, "aws" or "gcp", is shown to a server
	// that a config names.
	CheckLogin(cloud string) error
}

// Records reads and writes entities as JSON. It covers the default workspace and the entities that
// belong to no workspace.
//
// For bundled plugins.
type Records interface {
	// Find returns the entity of the given kind whose unique field has the given value, or nil.
	Find(ctx context.Context, kind, field, value string) (json.RawMessage, error)
	// List returns all entities of the given kind, sorted by ID.
	List(ctx context.Context, kind string) ([]json.RawMessage, error)
	// Write atomically applies changes to entities of any kind. It returns once all connected nodes
	// serve the changes, or after wait. It returns the same errors as [Control.Write].
	Write(ctx context.Context, wait time.Duration, writes ...EntityWrite) error
	// Logger returns the plugin's logger, which is named cp.plugin.<name>.
	Logger() hclog.Logger
	// TrustedRoots returns the CAs for verifying the servers that plugins call, from the
	// lua_ssl_trusted_certificate setting. Nil means the system CAs.
	TrustedRoots() *x509.CertPool
}
