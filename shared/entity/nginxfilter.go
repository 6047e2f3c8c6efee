package entity

import "github.com/sluice-gateway/sluice/shared/schema"

// NginxFilter makes a route match and forward requests as ingress-nginx does.
type NginxFilter struct {
	ForwardedFor          string   `json:"forwarded_for"`
	RealIPFrom            []string `json:"real_ip_from"`
	RealIPHeader          string   `json:"real_ip_header"`
	UseForwardedHeaders   bool     `json:"use_forwarded_headers"`
	DropUnderscoreHeaders bool     `json:"drop_underscore_headers"`
	HSTS                  string   `json:"hsts"`
	BlockCIDRs            []string `json:"block_cidrs"`
	BlockUserAgents       string   `json:"block_user_agents"`
	BlockReferers         string   `json:"block_referers"`
}

func nginxFilterField() schema.Field {
	flag := schema.Field{Type: schema.Boolean}
	pattern := schema.Field{Type: schema.String, Visibility: schema.Public, IsRegex: true}
	networks := schema.ArrayOf(schema.CIDR())
	return extraField(schema.RecordOf(
		schema.OneOf("replace", "append").Named("forwarded_for").AsRequired().Described("What to do with the X-Forwarded-For of a peer outside trusted_ips."),
		extraField(networks.Named("real_ip_from"), "Proxies that may name the client in real_ip_header."),
		extraField(schema.HeaderName().Named("real_ip_header"), "Header that lists the client and its proxies. Unset means X-Forwarded-For."),
		extraField(flag.Named("use_forwarded_headers"),
			"Obey X-Forwarded-Proto and X-Forwarded-Port, and the X-Forwarded-Host of the proxies in real_ip_from."),
		extraField(flag.Named("drop_underscore_headers"), "Remove request headers with an underscore in their name."),
		extraField(schema.Field{
			Name:       "hsts",
			Type:       schema.String,
			Visibility: schema.Public,
			Check:      checkFilterHeaderValue,
		}, "Strict-Transport-Security of responses over TLS."),
		extraField(networks.Named("block_cidrs"), "Clients that get 403."),
		extraField(pattern.Named("block_user_agents"), "Regular expression for the User-Agent values that get 403."),
		extraField(pattern.Named("block_referers"), "Regular expression for the Referer values that get 403."),
	).Named("ingress_nginx"), "Match the decoded path, forward the path as sent, and set the request headers of ingress-nginx.")
}
