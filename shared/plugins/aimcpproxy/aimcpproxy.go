// Package aimcpproxy implements the ai-mcp-proxy plugin. It proxies to a Model Context Protocol (MCP) server, or is
// one itself, whose tools are REST operations and the tools of other servers. It keeps no state between requests.
package aimcpproxy

import (
	"crypto/rand"
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/mcprpc"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/origin"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/websession"
)

const pluginName = "ai-mcp-proxy"

// Plugin is the ai-mcp-proxy plugin.
var Plugin = &pdk.Plugin{
	Name:        pluginName,
	Priority:    820,
	Role:        pdk.RoleAuthorization,
	CallsRoutes: true,
	Schema:      pluginSchema,
	Build:       pdk.Build(build),
	Traits: trait.Plugin{
		ChecksCaller:  true,
		Stage:         stageOf,
		SendsSecrets:  trait.ToRoutes,
		SecretSources: []string{"tools"},
		SecretAccess:  trait.Redirects,
		Credentials:   trait.UnnamedCredentials,
		OldestWins:    true,
		Denials:       denials,
		IgnoredInput:  ignoredKeywords,
		Offers:        offeredTools,
	},
}

// stageOf implements trait.Plugin.Stage.
func stageOf(config json.RawMessage) trait.Stage {
	switch gjson.GetBytes(config, "mode").Str {
	case listener, conversionListener:
		return trait.Serve
	}
	return trait.ByPriority
}

type plugin struct {
	*toolSet
	viaToken string
	tagged   toolSetCache
	logger   hclog.Logger
	slot     int
	// ciphers is empty unless the config keeps sessions.
	ciphers        []*websession.Cipher
	sessionWarning sync.Once
	// recheck is checkChanged and serve is answer, bound once so that requests do not allocate.
	recheck, serve func(*pdk.Exchange) error
}

// request is the state of one MCP request.
type request struct {
	mcprpc.Message
	*plugin
	x       *pdk.Exchange
	started time.Time
	audits  []any
	outcome outcome
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	set, err := newToolSet(c)
	if err != nil {
		return pdk.Phases{}, err
	}

	if c.Mode == conversionOnly {
		route, _, _ := env.Scope()
		if route == "" {
			env.Logger().Warn("no listener serves a conversion-only config without a route", "plugin_id", env.PluginID())
		}
		return pdk.Phases{}, nil
	}

	p := &plugin{toolSet: set, viaToken: rand.Text(), logger: env.Logger(), slot: env.Slot()}
	if c.AttributeType == byToken && p.naming.claimPath == "" {
		return pdk.Phases{}, schema.Violate("config.access_token_claim_field", "expected the name of a claim, or a path such as .user.email")
	}
	if c.Mode == listener && c.Server.Tag == "" {
		return pdk.Phases{}, schema.Violate("config.server.tag", "required in the mode listener")
	}
	p.ciphers, err = newCiphers(&c)
	if err != nil {
		return pdk.Phases{}, err
	}

	p.serve = p.answer
	phases := pdk.Phases{Access: p.listen, HeaderFilter: p.headerFilter}
	if c.Mode == passthrough {
		phases.Access = p.passThrough
		p.recheck = p.checkChanged
	}
	if p.logsMessages() || c.Logging.Audits {
		phases.Log = p.log
	}
	return phases, nil
}

// track makes the later phases handle the request.
func (p *plugin) track(x *pdk.Exchange, m mcprpc.Message) *request {
	r := &request{Message: m, plugin: p, x: x, started: time.Now()}
	*x.Slot(p.slot) = r
	return r
}

var originRefusal = mcprpc.Refusal{Status: http.StatusForbidden, Code: http.StatusForbidden, Text: "Origin not allowed"}

// refusedPage returns the reason to refuse a web page, as MCP's transport requires, or "".
func refusedPage(x *pdk.Exchange) string {
	why := origin.Refusal(x)
	if why == "" || mcprpc.IsConverted(x) || x.Host().CallValue(subjectsKey{}) != nil {
		return "" // a listener has checked the page of its own calls
	}
	return why
}

// passThrough checks a request that the route's service will answer.
func (p *plugin) passThrough(x *pdk.Exchange) error {
	if why := refusedPage(x); why != "" {
		return originRefusal.Exit(x, mcprpc.Message{}, why)
	}
	if !ownsSession(x) {
		return unknownSession.Exit(x, mcprpc.Message{}, "the MCP session is that of another caller")
	}
	withholdCredentials(x)
	x.MarkCallerUnknown() // turns caches off, whose keys lack the message and the session
	m, refusal := mcprpc.Read(x, p.MaxBody)
	if p.hasRules {
		x.Host().RecheckOnChange(mcprpc.Digest, p.recheck)
	}
	return p.check(x, m, refusal)
}

// checkChanged checks a request that a later plugin has changed.
func (p *plugin) checkChanged(x *pdk.Exchange) error {
	m, refusal := mcprpc.Read(x, p.MaxBody)
	return p.check(x, m, refusal)
}

func (p *plugin) check(x *pdk.Exchange, m mcprpc.Message, refusal *mcprpc.Refusal) error {
	if p.filtersResponse(x, m) || p.logsMessages() || p.Logging.Audits {
		p.track(x, m)
		x.Request.Header.Set("Accept-Encoding", "identity")
	}
	if refusal != nil {
		return refusal.Exit(x, m, refusal.Text)
	}
	if m.Tool != "" && !p.permits(x, m.Tool, target{}) {
		return p.forbid(x, m, target{})
	}
	return nil
}

// listen takes an MCP request, and leaves a conversion-listener's other requests to the route's service.
func (p *plugin) listen(x *pdk.Exchange) error {
	if p.Mode != conversionListener || p.isMCP(x) {
		x.Serve = p.serve
	}
	return nil
}

// answer responds to an MCP request.
func (p *plugin) answer(x *pdk.Exchange) error {
	if why := refusedPage(x); why != "" {
		return originRefusal.Exit(x, mcprpc.Message{}, why)
	}

	m, refusal := mcprpc.Read(x, p.MaxBody)
	r := p.track(x, m)
	if refusal != nil {
		return refusal.Exit(x, m, refusal.Text)
	}
	if x.Request.Header.HasToken(viaHeader, p.viaToken) {
		loop := mcprpc.Refusal{Status: http.StatusLoopDetected, Code: http.StatusLoopDetected, Text: "a merged server leads back to its listener"}
		return loop.Exit(x, m, loop.Text)
	}
	return r.serve()
}

// isMCP tells MCP requests from REST requests.
func (p *plugin) isMCP(x *pdk.Exchange) bool {
	h := &x.Request.Header
	switch {
	case mcprpc.IsConverted(x):
		return false
	case h.Has(mcprpc.VersionHeader), h.Has(mcprpc.MethodHeader), h.Has(mcprpc.SessionHeader):
		return true
	case x.Request.Method != http.MethodPost:
		return false
	case h.HasToken("Accept", eventStreamType) && h.HasToken("Accept", mcprpc.JSONType):
		return true
	case mediaType(h.Get("Content-Type")) != mcprpc.JSONType:
		return false
	}
	body, _ := x.BufferBody(p.MaxBody) // the limit is not for REST requests
	return mcprpc.View(body).Get("jsonrpc").Exists()
}

func mediaType(contentType string) string {
	media, _, _ := strings.Cut(contentType, ";")
	return strings.ToLower(strings.TrimSpace(media))
}
