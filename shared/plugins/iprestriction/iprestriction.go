// Package iprestriction implements the ip-restriction plugin, which allows or denies clients by IP
// address. The deny list takes precedence over the allow list.
package iprestriction

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/match/ipset"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the ip-restriction plugin.
var Plugin = &pdk.Plugin{
	Name:        "ip-restriction",
	Priority:    990,
	Role:        pdk.RoleAuthorization,
	OnlyRefuses: true,
	Schema:      pluginSchema,
	Build:       pdk.Build(build),
	Traits: trait.Plugin{
		Cloneable: true,

		SendsSecrets:    trait.Nowhere,
		SecretAccess:    trait.Blind,
		ChecksAddress:   func(json.RawMessage) bool { return true },
		Denials:         denials,
		Stage:           trait.InStage(trait.Address),
		GuardsEndpoints: true,
	},
}

var pluginSchema = &schema.Schema{
	Name: "ip-restriction",
	Fields: []schema.Field{
		schema.Protocols(schema.AllProtocols, "http", "https", "tcp", "tls", "grpc", "grpcs"),
		schema.PluginConfig(
			schema.ArrayOf(schema.IPOrCIDR()).Named("allow").Described("IP addresses and CIDR ranges to allow. If any are listed, all others are denied."),
			schema.ArrayOf(schema.IPOrCIDR()).Named("deny").Described("IP addresses and CIDR ranges to deny, even if allow includes them."),
			schema.Field{Name: "status", Type: schema.Number}.AsOptional().Described("Status for denied requests. Defaults to 403."),
			schema.Field{Name: "message", Type: schema.String}.AsOptional().
				Described("Message for denied requests. The default includes the client's address."),
		).With(schema.Public, "message"),
	},
	Checks: []schema.EntityCheck{{AtLeastOneOf: []string{"config.allow", "config.deny"}}},
}

type config struct {
	Allow   []string `json:"allow"`
	Deny    []string `json:"deny"`
	Status  float64  `json:"status"`
	Message string   `json:"message"`
}

type plugin struct {
	allow, deny ipset.Set
	config      config
	status      int
	message     string
}

func build(_ pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, status: int(c.Status), message: c.Message}
	if p.status == 0 {
		p.status = 403
	}
	var err error
	if p.allow, err = parsePrefixes("allow", c.Allow); err != nil {
		return pdk.Phases{}, err
	}
	if p.deny, err = parsePrefixes("deny", c.Deny); err != nil {
		return pdk.Phases{}, err
	}
	return pdk.Phases{Access: p.checkClientIP, Preread: p.checkClientIP}, nil
}

func parsePrefixes(field string, list []string) (ipset.Set, error) {
	out := make([]netip.Prefix, 0, len(list))
	for _, text := range list {
		p, err := parsePrefix(text)
		if err != nil {
			return ipset.Set{}, schema.Violate("config."+field, fmt.Sprintf("invalid ip or cidr range: '%s'", text))
		}
		out = append(out, p)
	}
	return ipset.New(out), nil
}

// parsePrefix parses an address or a CIDR range.
func parsePrefix(text string) (netip.Prefix, error) {
	if strings.Contains(text, "/") {
		p, err := netip.ParsePrefix(text)
		return unmapPrefix(p.Masked()), err
	}
	a, err := netip.ParseAddr(strings.Trim(text, "[]"))
	return unmapPrefix(netip.PrefixFrom(a, a.BitLen())), err
}

// unmapPrefix converts an IPv4-mapped IPv6 range to the IPv4 range, because client addresses are
// compared as IPv4.
func unmapPrefix(p netip.Prefix) netip.Prefix {
	if !p.Addr().Is4In6() {
		return p
	}
	return netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
}

func (p *plugin) admits(a netip.Addr) bool {
	a = a.Unmap().WithZone("") // drop the IPv6 zone, because netip.Prefix.Contains is false for addresses with one
	return a.IsValid() && !p.deny.Contains(a) && (p.allow.Len() == 0 || p.allow.Contains(a))
}

func (p *plugin) checkClientIP(x *pdk.Exchange) error {
	a, refused := x.Request.RefusedClient(p.admits)
	if !refused {
		return nil
	}

	a = a.Unmap().WithZone("")
	if !a.IsValid() {
		return x.WithReason("the client has no IP address, as on a Unix socket, to compare with allow and deny").
			Fail(403, "Cannot identify the client IP address, unix domain sockets are not supported.")
	}
	message := p.message
	if message == "" {
		message = "IP address not allowed: " + a.String()
	}
	return x.WithReason(p.describe(x, a)).Fail(p.status, message)
}

// describe returns the reason for refusing an address.
func (p *plugin) describe(x *pdk.Exchange, a netip.Addr) string {
	t := &x.Text
	address := reason.ClientAddress(x, a)
	if i := p.deny.Index(a); i >= 0 {
		return reason.Format(t, "the client address is in deny: %v matches %v%v", address, p.config.Deny[i], reason.IgnoredForwarding(&x.Request))
	}
	return reason.Format(t, "the client address is not in allow: got %v, expected %v%v", address, p.config.Allow, reason.IgnoredForwarding(&x.Request))
}
