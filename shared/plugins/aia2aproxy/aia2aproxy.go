// Package aia2aproxy implements the ai-a2a-proxy plugin, which points the cards of Agent2Agent (A2A) servers
// at the gateway, and logs and traces their calls. It refuses only web pages that may not call the agent.
package aia2aproxy

import (
	"cmp"
	"math"
	"net/http"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/mcprpc"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/origin"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the ai-a2a-proxy plugin.
var Plugin = &pdk.Plugin{
	Name:     "ai-a2a-proxy",
	Priority: 819,
	Role:     pdk.RolePolicy,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Traits:   trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Redirects},
}

type plugin struct {
	config
	slot int
	// global is set if the config also applies to routes that are not an agent's.
	global bool
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	if c.Logging.Payloads && !c.Logging.Statistics {
		return pdk.Phases{}, schema.Violate("config.logging.log_payloads", "requires log_statistics")
	}
	c.MaxRequestBodySize = cmp.Or(c.MaxRequestBodySize, math.MaxInt32)
	route, service, _ := env.Scope()
	p := &plugin{config: c, slot: env.Slot(), global: route == "" && service == ""}
	phases := pdk.Phases{Access: p.access, HeaderFilter: p.headerFilter}
	if c.Logging.Statistics {
		phases.BodyFilter = p.bodyFilter
		phases.KeepsBody = true
		phases.Log = p.log
	}
	return phases, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	c := restCall(&x.Request)
	if c == nil {
		c = jsonRPCCall(x, p.MaxRequestBodySize)
	}
	if why := p.refusedPage(x, c); why != "" {
		return x.WithReason(why).Fail(http.StatusForbidden, "")
	}
	if c == nil {
		return nil
	}

	*x.Slot(p.slot) = c
	if c.returnsCard() {
		c.gateway = gatewayURL(&x.Request)
		x.Upstream.BufferResponse = true
	}
	if c.returnsCard() || p.Logging.Statistics {
		x.Request.Header.Del("Accept-Encoding")
	}
	if p.Logging.Payloads {
		c.request.add(x, jsonBody(x, p.MaxRequestBodySize), p.Logging.MaxPayloadSize)
	}
	return nil
}

// refusedPage returns the reason to refuse a web page, or "". c is nil if the request was not recognized. An agent may
// still take it for a call, such as JSON-RPC sent as text/plain, for which a browser asks no permission.
func (p *plugin) refusedPage(x *pdk.Exchange, c *call) string {
	isPublicCard := c != nil && c.method == getCard
	isOtherAPI := c == nil && p.global
	if isPublicCard || isOtherAPI {
		return ""
	}

	why := origin.Refusal(x)
	if why == "" || mcprpc.IsConverted(x) { // the MCP route has checked the page
		return ""
	}
	return why
}

// headerFilter rewrites a card. It runs after a cache has stored the original, so that one client's Host
// header never reaches another client.
func (p *plugin) headerFilter(x *pdk.Exchange) error {
	c, ok := (*x.Slot(p.slot)).(*call)
	if !ok {
		return nil
	}
	c.outcome.begin(&x.Response)
	if c.returnsCard() {
		return c.rewriteCard(x)
	}
	return nil
}

func (p *plugin) bodyFilter(x *pdk.Exchange, chunk []byte, _ bool) ([]byte, error) {
	c, ok := (*x.Slot(p.slot)).(*call)
	if !ok {
		return chunk, nil
	}
	c.outcome.observe(x, chunk)
	if p.Logging.Payloads {
		c.response.add(x, chunk, p.Logging.MaxPayloadSize)
	}
	return chunk, nil
}
