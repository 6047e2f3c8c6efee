// Package acme is the plugin acme: certificates for server names by ACME v2, as of Let's
// Encrypt, made when they are first needed and renewed before they end. It owns the kind
// acme_storage and the paths below /acme of the Admin API.
//
// The control plane alone talks to the authority and to the storage, so that nodes do not
// compete. Nodes answer the authority's challenges and serve certificates by entities that the
// control plane writes; for a name that has none they ask it to make one, and serve the default
// certificate meanwhile. What they have is good while the control plane is away.
//
//	<token>#http-01                what a challenge is answered with
//	kong_acme:cert_key:<host>      {"cert", "key"}, both PEM; also in other storages
//	kong_acme:account:<uri>:<...>  {"key"}, PEM; as all that follows in the storage alone
//	kong_acme:renew_config:<host>  {"host", "expire_at"}: what is renewed
//	kong_acme:fail_backoff:<host>  when the name may be tried again, in seconds since 1970
//	kong_acme:update_lock:<host>   somebody makes the certificate
//	sluice_acme:wanted:<host>      a node has asked for the certificate
package acme

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/redis"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Keys of what is stored, see above.
const (
	renewPrefix   = "kong_acme:renew_config:"
	renewLastRun  = "kong_acme:renew_last_run"
	pairPrefix    = "kong_acme:cert_key:"
	accountPrefix = "kong_acme:account:"
	backoffPrefix = "kong_acme:fail_backoff:"
	lockPrefix    = "kong_acme:update_lock:"
	wantedPrefix  = "sluice_acme:wanted:"
	challengeMark = "#http-01"
)

const (
	pluginName    = "acme"
	challengePath = "/.well-known/acme-challenge/"
	// wantedFor is how long a node does not ask again for the same name.
	wantedFor = 30 * time.Second
	// maxWanted bounds the names that a node has to ask for, and pace what it asks: clients
	// make names up.
	maxWanted = 64
	pace      = 100 * time.Millisecond
	// maxAsked bounds the names that a node remembers to have asked for.
	maxAsked = 4096
	// askTimeout bounds how long the control plane may take to answer.
	askTimeout = 5 * time.Second
)

// Plugin is acme.
var Plugin = &pdk.Plugin{
	Name:       pluginName,
	Priority:   1705,
	Schema:     pluginSchema,
	Build:      pdk.Build(build),
	Entities:   []*entity.Def{Storage},
	Endpoints:  endpoints,
	Background: background,
	Command:    command,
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
	Consul remote `json:"consul"`
	Vault  remote `json:"vault"`
}

// lists tells whether domains has a host: as it is, or by what follows a "*" in front.
func (c *config) lists(host string) bool {
	for _, d := range c.Domains {
		if rest, wild := strings.CutPrefix(d, "*"); wild && hasSuffixFold(host, rest) || pdk.EqualFold(d, host) {
			return true
		}
	}
	return false
}

func hasSuffixFold(s, end string) bool {
	return len(s) >= len(end) && pdk.EqualFold(s[len(s)-len(end):], end)
}

// allows tells whether a host may have a certificate.
func (c *config) allows(host string) bool {
	if !c.EnableIPv4CommonName {
		if ip, err := netip.ParseAddr(host); err == nil && ip.Is4() {
			return false
		}
	}
	return c.AllowAnyDomain || c.lists(host)
}

// isHost tells whether a text can be a server name: it becomes part of keys and paths.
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

// node is the plugin on a data plane.
type node struct {
	config
	control pdk.Control
	log     hclog.Logger
	wanted  chan string

	mu    sync.Mutex
	asked map[string]time.Time
}

// current is the config that a node has, with its secrets in place.
type current struct{ config atomic.Pointer[config] }

const currentKey = "config"

func build(env pdk.Env, c config) (pdk.Phases, error) {
	n := &node{
		config: c, control: env.Control(), log: env.Logger().With("plugin_id", env.PluginID()),
		wanted: make(chan string, maxWanted), asked: map[string]time.Time{},
	}
	if !env.Validating() {
		if now, ok := env.Shared(currentKey, func() any { return new(current) }).(*current); ok {
			now.config.Store(&c)
		}
	}
	env.Go(n.ask)
	return pdk.Phases{Certificate: n.certificate, Rewrite: n.challenge}, nil
}

// command tells the control plane what a config's references to secrets stand for.
func command(_ context.Context, node pdk.Node, name string, _ json.RawMessage) (any, error) {
	var c *config
	node.Each(func(_ string, state any) {
		if now, ok := state.(*current); ok {
			c = now.config.Load()
		}
	})
	if name != commandConfig || c == nil {
		return nil, errors.New("not found on this node")
	}
	return c, nil
}

// stored returns an entity that has not ended, or nil.
func stored(x *pdk.Exchange, key string) *Stored {
	s, _ := x.View.ByKey(Storage, "key", key).(*Stored)
	if s == nil || s.ExpiresAt > 0 && float64(x.Start.UnixMilli()) >= s.ExpiresAt*1000 {
		return nil
	}
	return s
}

// challenge answers the authority. It does so before there is a route, so that none is needed,
// and none can send the authority elsewhere.
func (n *node) challenge(x *pdk.Exchange) error {
	q := &x.Request
	token, ok := strings.CutPrefix(q.Path, challengePath)
	if !ok || token == "" || q.Scheme != "http" || !n.allows(pdk.HostName(q.Host)) {
		return nil
	}
	if token == "x" { // somebody wants to see whether requests arrive here
		return x.ExitBody(404, "text/plain; charset=utf-8", []byte(probeAnswer))
	}
	s := stored(x, token+challengeMark)
	if s == nil {
		return x.Fail(404, "")
	}
	return x.ExitBody(200, "text/plain; charset=utf-8", []byte(s.Value+"\n"))
}

// certificate serves what was made for a name that has no certificate in the configuration.
func (n *node) certificate(x *pdk.Exchange) error {
	host := strings.TrimSuffix(x.Request.SNI, ".")
	if x.Certificate != nil || !isHost(host) || !n.allows(host) {
		return nil
	}
	s := stored(x, pairPrefix+host)
	if s == nil {
		n.want(host, x.Start)
		return nil
	}
	s.once.Do(func() { s.pair, s.err = parsePair(s.Value) })
	if s.err != nil {
		n.log.Warn("the stored certificate is invalid; serving the default certificate", "host", host, "error", s.err)
		return nil
	}
	x.Certificate = s.pair
	return nil
}

// want has the control plane asked for a certificate, once in a while.
func (n *node) want(host string, now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if now.Sub(n.asked[host]) < wantedFor {
		return
	}
	select {
	case n.wanted <- host:
	default: // there is another handshake
		return
	}
	if len(n.asked) >= maxAsked {
		clear(n.asked)
	}
	n.asked[host] = now
}

// ask tells the control plane which certificates are wanted: an entity that ends soon is both
// the question and what keeps other nodes from asking it, too.
func (n *node) ask(ctx context.Context) {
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
		case host := <-n.wanted:
			body, err := schema.EncodeJSON(schema.Object{"key": wantedPrefix + host, "value": host, "ttl": int64(wantedFor / time.Second)})
			if err == nil {
				within, cancel := context.WithTimeout(ctx, askTimeout)
				err = n.control.Write(within, pdk.EntityWrite{Op: pdk.WriteInsert, Kind: Storage.Kind(), Body: body})
				cancel()
			}
			if err != nil && !errors.Is(err, pdk.ErrWriteConflict) && ctx.Err() == nil {
				n.log.Warn("cannot request a certificate from the control plane; serving the default certificate", "host", host, "error", err)
			}
		}
		timer.Reset(pace)
	}
}
