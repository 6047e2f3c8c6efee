// Package acme implements the acme plugin, which obtains certificates from an ACME v2 CA such as Let's
// Encrypt on first use and renews them before they expire. It defines the acme_storage entity and the
// /acme endpoints of the Admin API.
//
// Only the control plane talks to the CA and the storage backend, so nodes do not race. Data planes
// serve challenges and certificates from entities that the control plane writes, and keep doing so
// while it is down. For a host without a certificate they request one and serve the default certificate
// meanwhile.
//
// Storage keys (challenges, wanted, failure and start_over are entities; the others are in the configured backend):
//
//	<token>#http-01                challenge response
//	kong_acme:cert_key:<host>      {"cert", "key"} in PEM; also an entity
//	kong_acme:account:<uri>:<...>  {"key"} in PEM
//	kong_acme:renew_config:<host>  {"host", "expire_at"}: a certificate to renew
//	kong_acme:fail_backoff:<host>  Unix time of the next allowed attempt
//	kong_acme:update_lock:<host>   an order is in progress
//	sluice_acme:wanted:<host>      a data plane has requested the certificate
//	sluice_acme:retry_after:<...>  Unix time from a CA's Retry-After, by CA and host
//	sluice_acme:failure:<host>     the failed attempts since the last certificate, and their growing wait
//	sluice_acme:start_over         a token that changes when the operator ends those waits
//	sluice_acme:adopted            the CA of the certificates that do not record one
package acme

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/expression/literal"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/redis"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Storage keys; see the package comment.
const (
	renewPrefix       = "kong_acme:renew_config:"
	renewLastRun      = "kong_acme:renew_last_run"
	pairPrefix        = "kong_acme:cert_key:"
	accountPrefix     = "kong_acme:account:"
	backoffPrefix     = "kong_acme:fail_backoff:"
	lockPrefix        = "kong_acme:update_lock:"
	certRequestPrefix = "sluice_acme:wanted:"
	retryAfterPrefix  = "sluice_acme:retry_after:"
	failurePrefix     = "sluice_acme:failure:"
	startOverKey      = "sluice_acme:start_over"
	adoptedKey        = "sluice_acme:adopted"
	challengeSuffix   = "#http-01"
)

const (
	pluginName    = "acme"
	challengePath = "/.well-known/acme-challenge/"
	// requestInterval is the minimum time between a data plane's certificate requests for the same
	// host.
	requestInterval = 30 * time.Second
	// maxPendingHosts is the capacity of a data plane's queue of certificate requests.
	// requestPacing is the delay between two requests.
	// Both limits are needed because clients can send arbitrary server names.
	maxPendingHosts = 64
	requestPacing   = 100 * time.Millisecond
	// maxRequestedHosts is the maximum number of recently requested hosts that a data plane remembers.
	maxRequestedHosts = 4096
	// controlTimeout bounds a call between the control plane and a data plane.
	controlTimeout = 5 * time.Second
)

// Plugin is the acme plugin.
var Plugin = &pdk.Plugin{
	Name:       pluginName,
	Priority:   1705,
	Role:       pdk.RoleOptional,
	Schema:     pluginSchema,
	Build:      pdk.Build(build),
	Entities:   []*entity.Def{Storage},
	Endpoints:  endpoints,
	Background: runIssuanceAndRenewal,
	Command:    handleCommand,
	Partial:    entity.PartialSlot{Type: entity.PartialRedisCE, Path: "config.storage_config.redis"},
	Offline:    pdk.Offline{Skip: true},
	Traits:     trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Reads, CertificateTag: managedTag, CertificatePolicy: certificatePolicy},
}

type config struct {
	AccountEmail         string         `json:"account_email"`
	AccountKey           *accountKey    `json:"account_key"`
	APIURI               string         `json:"api_uri"`
	EABKID               string         `json:"eab_kid"`
	EABHMACKey           string         `json:"eab_hmac_key"`
	CertType             string         `json:"cert_type"`
	RSAKeySize           float64        `json:"rsa_key_size"`
	RenewThresholdDays   float64        `json:"renew_threshold_days"`
	Domains              []string       `json:"domains"`
	AllowAnyDomain       bool           `json:"allow_any_domain"`
	FailBackoffMinutes   float64        `json:"fail_backoff_minutes"`
	Storage              string         `json:"storage"`
	StorageConfig        storageOptions `json:"storage_config"`
	PreferredChain       string         `json:"preferred_chain"`
	EnableIPv4CommonName bool           `json:"enable_ipv4_common_name"`

	// unresolved is the config as the control plane stores it. It is empty on a data plane.
	unresolved string

	// domainFilter indexes Domains on a data plane, which searches them in TLS handshakes. It is nil elsewhere.
	domainFilter *literal.Filter[string]
}

type accountKey struct {
	KeyID  string `json:"key_id"`
	KeySet string `json:"key_set"`
}

type storageOptions struct {
	Redis struct {
		redis.Config
		Extra struct {
			Namespace string  `json:"namespace"`
			ScanCount float64 `json:"scan_count"`
		} `json:"extra_options"`
	} `json:"redis"`
	Consul serverConfig `json:"consul"`
	Vault  serverConfig `json:"vault"`
}

// matchesDomains reports whether host matches an entry of domains, exactly or by a leading "*"
// wildcard.
func (c *config) matchesDomains(host string) bool {
	matches := func(domain string) bool {
		if suffix, wild := strings.CutPrefix(domain, "*"); wild {
			return hasSuffixFold(host, suffix)
		}
		return pdk.EqualFold(domain, host)
	}

	if c.domainFilter == nil {
		return slices.ContainsFunc(c.Domains, matches)
	}
	return c.domainFilter.ContainsFunc(host, matches)
}

func hasSuffixFold(s, end string) bool {
	return len(s) >= len(end) && pdk.EqualFold(s[len(s)-len(end):], end)
}

// allowsHost reports whether a certificate may be issued for host.
func (c *config) allowsHost(host string) bool {
	if !c.EnableIPv4CommonName {
		if ip, err := netip.ParseAddr(host); err == nil && ip.Is4() {
			return false
		}
	}
	return c.AllowAnyDomain || c.matchesDomains(host)
}

// isHost reports whether s is a valid server name, and thus safe to use in storage keys and paths.
func isHost(s string) bool {
	if s == "" || len(s) > 253 || s[0] == '.' || s[0] == '-' || strings.Contains(s, "..") {
		return false
	}
	for i := range len(s) {
		c := s[i]
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '.' && c != '_' {
			return false
		}
	}
	return true
}

// dataPlanePlugin is the data plane side of the plugin.
type dataPlanePlugin struct {
	config
	control pdk.Control
	log     hclog.Logger
	pending chan string

	mu          sync.Mutex
	requestedAt map[string]time.Time
}

// activeConfig holds the node's current config, with vault references resolved.
type activeConfig struct{ config atomic.Pointer[config] }

const activeConfigKey = "config"

func build(env pdk.Env, c config) (pdk.Phases, error) {
	n := &dataPlanePlugin{
		config: c, control: env.Control(), log: env.Logger().With("plugin_id", env.PluginID()),
		pending: make(chan string, maxPendingHosts), requestedAt: map[string]time.Time{},
	}
	if !env.Validating() {
		n.domainFilter = new(literal.NewFilter(c.Domains, literal.RequiredByHost))
		if active, ok := env.Shared(activeConfigKey, func() any { return new(activeConfig) }).(*activeConfig); ok {
			active.config.Store(&c)
		}
	}
	env.Go(n.sendRequests)
	return pdk.Phases{Certificate: n.selectCertificate, Rewrite: n.serveChallenge}, nil
}

// handleCommand sends the data plane's config, with vault references resolved, to the control plane,
// which cannot read vaults.
func handleCommand(_ context.Context, node pdk.Node, name string, _ json.RawMessage) (any, error) {
	var c *config
	node.Each(func(_ string, state any) {
		if active, ok := state.(*activeConfig); ok {
			c = active.config.Load()
		}
	})
	if name != commandConfig || c == nil {
		return nil, errors.New("not found on this node")
	}
	return c, nil
}

// lookupStored returns the unexpired entity with the given key, or nil.
func lookupStored(x *pdk.Exchange, key string) *Stored {
	s, _ := x.View.ByKey(Storage, "key", key).(*Stored)
	if s == nil || s.ExpiresAt > 0 && float64(x.Start.UnixMilli()) >= s.ExpiresAt*1000 {
		return nil
	}
	return s
}

// serveChallenge responds to HTTP-01 challenges. It runs before routing, so no route is needed and none
// can intercept the request.
func (n *dataPlanePlugin) serveChallenge(x *pdk.Exchange) error {
	q := &x.Request
	token, ok := strings.CutPrefix(q.Path, challengePath)
	if !ok || token == "" || q.Scheme != "http" || !n.allowsHost(pdk.HostName(q.Host)) {
		return nil
	}
	if token == "x" { // reachability probe; see job.probe
		return x.ExitBody(404, "text/plain; charset=utf-8", []byte(probeResponse))
	}
	s := lookupStored(x, token+challengeSuffix)
	if s == nil {
		return x.Fail(404, "")
	}
	return x.ExitBody(200, "text/plain; charset=utf-8", []byte(s.Value+"\n"))
}

// selectCertificate serves the ACME certificate for a server name that has no configured certificate.
func (n *dataPlanePlugin) selectCertificate(x *pdk.Exchange) error {
	host := strings.TrimSuffix(x.Request.SNI, ".")
	if x.Certificate != nil || !isHost(host) || !n.allowsHost(host) {
		return nil
	}
	s := lookupStored(x, pairPrefix+host)
	if s == nil {
		n.requestCertificate(host, x.Start)
		return nil
	}
	s.once.Do(func() { s.pair, s.err = parseTLSCertificate(s.Value) })
	if s.err != nil {
		n.log.Warn("the stored certificate is invalid; serving the default certificate", "host", host, "error", s.err)
		return nil
	}
	if leaf := s.pair.Leaf; leaf != nil && x.Start.After(leaf.NotAfter) { // the storage may have lost it
		n.requestCertificate(host, x.Start)
	}
	x.Certificate = s.pair
	return nil
}

// requestCertificate queues a certificate request for host, at most once per requestInterval.
func (n *dataPlanePlugin) requestCertificate(host string, now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if now.Sub(n.requestedAt[host]) < requestInterval {
		return
	}
	select {
	case n.pending <- host:
	default: // the queue is full; a later handshake retries
		return
	}
	if len(n.requestedAt) >= maxRequestedHosts {
		clear(n.requestedAt)
	}
	n.requestedAt[host] = now
}

// sendRequests sends the queued certificate requests to the control plane. Each request is written as a
// short-lived entity, whose unique key deduplicates requests from several nodes.
func (n *dataPlanePlugin) sendRequests(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		select {
		case <-ctx.Done():
			return
		case host := <-n.pending:
			body, err := schema.EncodeJSON(schema.Object{"key": certRequestPrefix + host, "value": host, "ttl": int64(requestInterval / time.Second)})
			if err == nil {
				timeoutCtx, cancel := context.WithTimeout(ctx, controlTimeout)
				err = n.control.Write(timeoutCtx, pdk.EntityWrite{Op: pdk.WriteInsert, Kind: Storage.Kind(), Body: body})
				cancel()
			}
			if err != nil && !errors.Is(err, pdk.ErrWriteConflict) && ctx.Err() == nil {
				n.log.Warn("cannot request a certificate from the control plane; serving the default certificate", "host", host, "error", err)
			}
		}
		timer.Reset(requestPacing)
	}
}
