package pdk

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin describes a plugin. It must not be modified after it is registered.
type Plugin struct {
	// Name is the plugin's name in configurations, such as "key-auth".
	Name string
	// Version is the plugin's version. The default is the gateway's API level.
	Version string
	// Priority determines the order of plugins: higher priorities run first, and equal ones run in
	// reverse alphabetical order. Some bundled guards run earlier; see docs/extend/plugins.md.
	Priority int
	// Role decides whether requests are denied or served while a config of the plugin cannot be built.
	Role Role
	// OnlyRefuses declares that the plugin's job is to admit or refuse requests, as a limiter or validator
	// does. Its configs may then set log_only, unless its role is authentication.
	OnlyRefuses bool
	// NeverRefuses declares that the plugin denies no request, although its role is not optional: it edits requests, or
	// takes the place of the upstream. A preview, such as that of `sluice diff`, then does not warn that removing the
	// plugin lifts a denial.
	NeverRefuses bool
	// Caches declares a response cache. The cache's access phase runs after the plugins that may refuse or change the
	// request. [Exchange.AppendCaller] then includes what those plugins changed in the headers, body and connection.
	// If the request changes again after a miss, the cache's access phase runs a second time.
	// For bundled plugins.
	Caches bool
	// CacheNeutral declares that the plugin changes nothing in a request that the response depends on. Caches
	// do not wait for it, and ignore the headers that it sets. A hit may skip its access phase, which must therefore
	// neither deny requests nor set response headers.
	CacheNeutral bool
	// CallsRoutes declares that the plugin passes request headers on to the node's own routes. The caches of those
	// routes then know which headers earlier plugins have changed.
	// For bundled plugins.
	CallsRoutes bool
	// Partial is the part of the config that a partial can fill. The zero value takes no partials.
	Partial entity.PartialSlot
	// LuaFields are the dotted paths, below config, of the lists of Lua chunks that the problem list and
	// migrations inspect. "*" stands for every list directly below config.
	// For bundled plugins.
	LuaFields []string
	// Offline says how the plugin runs in `sluice test`.
	Offline Offline
	// Schema describes the plugin entity's protocols, consumer, route, service and config fields.
	Schema *schema.Schema
	// Build returns the phases for one config. Use the [Build] function to create it from a function
	// with a typed config.
	Build BuildFunc
	// Entities are the entity kinds that the plugin defines, such as its credentials.
	Entities []*entity.Def
	// Endpoints are the endpoints that the plugin adds to the Admin API.
	Endpoints []Endpoint
	// Background, if not nil, runs the plugin's background work on the control plane until ctx is done.
	// The written channel receives the entity changes made by data planes through Control.Write, and by
	// the plugin's endpoints. Changes are dropped if the channel is not drained in time.
	Background func(ctx context.Context, fleet Fleet, written <-chan EntityWrite)
	// Command, if not nil, runs on a data plane and handles the commands sent with [Fleet.Broadcast].
	// Its result is encoded as JSON. It must be safe for concurrent use.
	Command func(ctx context.Context, node Node, name string, arguments json.RawMessage) (any, error)
	// Metrics, if not nil, appends the plugin's metrics for a node to b in the Prometheus text format.
	// Metric names must not collide with those of other plugins. It must be safe for concurrent use.
	Metrics func(node Node, b []byte) []byte
	// Traits tells the core what else it must know about a bundled plugin. Other plugins leave it unset: its
	// type is internal, and may change in any release.
	// For bundled plugins.
	Traits trait.Plugin
}

// Offline adapts a plugin to `sluice test`, which has no network. The zero value runs it as configured.
type Offline struct {
	// Skip leaves the plugin out of tests. Set it for a plugin that only exports data, that sends the request
	// through another server, or that needs an external service.
	Skip bool
	// StoreField is the config field that selects where state is kept, and LocalStore is its value for the
	// node's memory. Any other value is replaced, and the fields redis and sync_rate are then removed.
	StoreField, LocalStore string
	// StopClock gives every request the same start time in the access phase, so that a rate limiter's
	// window cannot end between two cases.
	StopClock bool
}

// Instantiate fills in the defaults that a stored config omits, and calls Build with the result.
func (p *Plugin) Instantiate(env Env, config json.RawMessage) (Phases, error) {
	if p.Schema != nil {
		var err error
		if config, err = p.Schema.CompleteConfig(config); err != nil {
			return Phases{}, fmt.Errorf("decode config: %w", err)
		}
	}
	return p.Build(env, config)
}

// BuildFunc returns the phases for config, a JSON object that has passed schema validation. An error
// rejects the config; return a *schema.Violation to name the invalid fields.
type BuildFunc func(env Env, config json.RawMessage) (Phases, error)

// Build returns a [BuildFunc] that decodes the config into a C and passes it to build.
func Build[C any](build func(env Env, config C) (Phases, error)) BuildFunc {
	return func(env Env, raw json.RawMessage) (Phases, error) {
		var c C
		if err := json.Unmarshal(raw, &c); err != nil {
			return Phases{}, fmt.Errorf("decode config: %w", err)
		}
		return build(env, c)
	}
}

// Phases holds the handlers of one plugin config. Nil handlers are skipped.
//
// Set response headers in HeaderFilter, or in Access when ending the exchange there. Response headers
// that are set before the upstream responds may be lost.
//
// A handler returns an error only if the plugin has failed: the error is logged, and the client
// receives a 500. To reject a request, use [Exchange.Exit].
type Phases struct {
	// Certificate runs during a TLS handshake, after the client has sent its server name. It runs only
	// for global configs, also if the client resumes a session. The exchange has only View, Certificate,
	// and the request's Peer, Client, Local and SNI, and it ends with the handshake. The handler may
	// replace Certificate and set Handshake. An error or Exit aborts the handshake.
	Certificate func(x *Exchange) error
	// Rewrite runs before routing, for global configs only.
	Rewrite func(x *Exchange) error
	// Access runs after routing and before the upstream is called.
	Access func(x *Exchange) error
	// Predict runs in place of Access when a request is explained. A plugin that chooses the backend does to Upstream what
	// Access would, without side effects. It returns what it cannot foresee as a clause for operators, or "".
	// For bundled plugins.
	Predict func(x *Exchange) (caveat string)
	// Serve runs after the access phases of all plugins, and before the caches. A plugin that responds in place of
	// the upstream does so here, so that every guard has decided. If it does not exit, the request continues.
	Serve func(x *Exchange) error
	// Postponed runs at the position of a cache whose Access has to wait; see Plugin.Caches. It lets the cache note
	// what later plugins may remove from the request, and must not change it.
	// For bundled plugins.
	Postponed func(x *Exchange) error
	// Preread runs for a TCP, TLS or UDP stream after it has been routed by its first bytes or TLS
	// handshake, and before the upstream is called. The exchange has only the addresses, the SNI and
	// TLS fields, Route, Service and View. The only later phase is Log. The body passed to Exit is sent
	// to the client if the status is below 400.
	Preread func(x *Exchange) error
	// Response runs after the upstream has responded and before all header filters, but only if the
	// response was buffered; see Upstream.BufferResponse. Exit replaces the response.
	Response func(x *Exchange) error
	// Capture lets a cache observe the upstream's response after all Response phases and before any
	// plugin's header or body filter. It may wrap Response.Body and must change nothing else.
	// For bundled plugins.
	Capture func(x *Exchange) error
	// HeaderFilter runs when the response status and headers are known, before they are written.
	HeaderFilter func(x *Exchange) error
	// BodyFilter is called for each chunk of the response body and returns the chunk to send, which may
	// be a different one. The chunk is valid only during the call. At the end of the body, it is called
	// once more with last set, unless the body was truncated. The response loses its Content-Length
	// unless every body filter that runs sets KeepsBody.
	BodyFilter func(x *Exchange, chunk []byte, last bool) ([]byte, error)
	// KeepsBody declares that BodyFilter returns every chunk unchanged.
	KeepsBody bool
	// SkipsCacheHits declares that HeaderFilter and BodyFilter leave a response unchanged if it is
	// served from a cache. On a route with a cache, both filters then run before Capture, so that the
	// cache stores their output.
	// For bundled plugins.
	SkipsCacheHits bool
	// Log runs after the response was sent. It must not block.
	Log func(x *Exchange)
	// ClientCertificate, if not nil, makes TLS listeners request a client certificate for the server
	// names of the routes that the config applies to. The plugin must verify Request.ClientChain
	// itself.
	ClientCertificate *CertificateRequest
	// Login, if not nil, applies the authentication that Access made for a request to that request's subrequests.
	Login *Login
	// Vouches names the request headers with which the config tells the backend about the caller. Clients cannot send them
	// to that backend through its other routes.
	// For bundled plugins.
	Vouches []string
	// Claims names the top-level claims that the config reads from [Exchange.Claims], so that sessions keep them.
	// For bundled plugins.
	Claims []string
}

// CertificateRequest describes how a TLS handshake requests a client certificate.
type CertificateRequest struct {
	// CAs lists the IDs of the ca_certificates entities whose names are sent to the client. If it is
	// nil, none are sent.
	CAs []string
}

// Endpoint is an Admin API endpoint provided by a plugin.
type Endpoint struct {
	// Method is the HTTP method, such as http.MethodGet.
	Method string
	// Path is the URL path, with {name} for each parameter, such as "/proxy-cache/{key}".
	Path string
	// Timeout limits the time to handle a request. The default is 10s.
	Timeout time.Duration
	// Handle handles a request. params holds the path parameters. If body is nil, the response has no
	// body.
	Handle func(ctx context.Context, fleet Fleet, params map[string]string, r *http.Request) (status int, body any, err error)
	// Scope declares which workspaces' data the endpoint serves. The default is GatewayScope.
	Scope EndpointScope
	// Request and Responses describe the endpoint in /openapi.json. Request is a value of the request body's Go type.
	// Responses maps each success status to a value of the response body's Go type, or to nil for no body. If
	// Responses is nil, any JSON is a valid response.
	Request   any
	Responses map[int]any
}

// NodeReply is one node's reply to [Fleet.Broadcast].
type NodeReply struct {
	NodeID   string
	Hostname string
	Result   json.RawMessage
	Err      error
}
