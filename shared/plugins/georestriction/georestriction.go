// Package georestriction implements the geo-restriction plugin, which allows or denies clients by the
// country of their address, and tells the upstream that country. The deny list takes precedence over the allow list.
package georestriction

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the geo-restriction plugin. It runs right after ip-restriction.
var Plugin = &pdk.Plugin{
	Name:        "geo-restriction",
	Priority:    989,
	Role:        pdk.RoleAuthorization,
	OnlyRefuses: true,
	Schema:      pluginSchema,
	Build:       pdk.Build(build),
	Traits: trait.Plugin{
		SendsSecrets:    trait.Nowhere,
		SecretAccess:    trait.Blind,
		NeedsCountries:  func(json.RawMessage) bool { return true },
		Denials:         append(denial.Declare(denial.List{Field: "config.deny", IgnoresCase: true, Only: "config.allow"}), denial.Allowing("config.allow")),
		Stage:           trait.InStage(trait.Address),
		GuardsEndpoints: true,
	},
}

const countryHeader = "X-Country-Code"

var pluginSchema = &schema.Schema{
	Name: "geo-restriction",
	Fields: []schema.Field{
		schema.Protocols(schema.AllProtocols, "http", "https", "tcp", "tls", "grpc", "grpcs"),
		schema.PluginConfig(
			schema.ArrayOf(schema.Field{Type: schema.String, Check: checkCode}).Named("allow").
				Described("Countries to allow, as ISO 3166-1 codes such as DE. If any are listed, all others are denied."),
			schema.ArrayOf(schema.Field{Type: schema.String, Check: checkCode}).Named("deny").
				Described("Countries to deny, even if allow includes them."),
			schema.Field{Name: "allow_unknown", Type: schema.Boolean, Required: true, Default: false}.
				Described("Lets addresses without a country pass allow: private ones, and those that the database lacks."),
			schema.Field{Name: "status", Type: schema.Integer, Required: true, Default: 403, Between: []float64{400, 599}}.
				Described("Status for denied requests, such as 451."),
			schema.Field{Name: "message", Type: schema.String}.Described("Message for denied requests. The default includes the client's country."),
		).With(schema.Public, "allow deny message"),
	},
}

type config struct {
	Allow        []string `json:"allow"`
	Deny         []string `json:"deny"`
	AllowUnknown bool     `json:"allow_unknown"`
	Status       int      `json:"status"`
	Message      string   `json:"message"`
}

type plugin struct {
	config
	allow, deny map[string]bool
}

func build(_ pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, allow: codeSet(c.Allow), deny: codeSet(c.Deny)}
	return pdk.Phases{Access: p.access, Preread: p.access, Vouches: []string{countryHeader}}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	country, err := x.Country()

	// The header comes first, because a log-only config passes on the requests that it refuses.
	auth.StripHeaders(x, countryHeader)
	if country != "" && !x.Request.IsStream() {
		x.Request.Header.Add(countryHeader, country)
	}

	switch {
	case len(p.allow) == 0 && len(p.deny) == 0:
		return nil
	case err == nil && p.admits(country):
		return nil
	case err != nil && !errors.Is(err, pdk.ErrClientDisputed):
		return x.WithReason(err.Error()).Fail(http.StatusServiceUnavailable, "Cannot determine the client's country")
	}
	return p.checkEachAddress(x)
}

// checkEachAddress refuses a client unless each address that it may have is in an admitted country.
func (p *plugin) checkEachAddress(x *pdk.Exchange) error {
	var country string
	address, refused := x.Request.RefusedClient(func(a netip.Addr) bool {
		var err error
		country, err = x.CountryOf(a)
		return err == nil && p.admits(country)
	})
	if !refused {
		return nil
	}

	message := p.Message
	if message == "" {
		message = x.Text.Concat("Country not allowed: ", cmp.Or(country, "unknown"))
	}
	return x.WithReason(p.describe(x, address, country)).Fail(p.Status, message)
}

func (p *plugin) admits(country string) bool {
	switch {
	case p.deny[country]:
		return false
	case len(p.allow) == 0:
		return true
	case country == "":
		return p.AllowUnknown
	}
	return p.allow[country]
}

// describe returns the reason for a refusal.
func (p *plugin) describe(x *pdk.Exchange, client netip.Addr, country string) string {
	t := &x.Text
	address := reason.ClientAddress(x, client)
	forwarding := reason.IgnoredForwarding(&x.Request)
	switch {
	case country == "":
		return reason.Format(t, "the client has no country, and allow_unknown is false: %v is private or not in geoip_database%v", address, forwarding)
	case p.deny[country]:
		return reason.Format(t, "the client's country is in deny: got %v for %v%v", country, address, forwarding)
	}
	return reason.Format(t, "the client's country is not in allow: got %v for %v, expected %v%v", country, address, p.Allow, forwarding)
}
