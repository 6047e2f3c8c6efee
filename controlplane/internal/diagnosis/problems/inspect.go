package problems

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/takeover"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/flow"
	"github.com/sluice-gateway/sluice/shared/secrets/mask"
)

type ref struct{ kind, id string }

// summary is what the checks remember of an entity. It is immutable once inspect has returned it.
type summary struct {
	ref
	workspace, route, service string
	// findings are the problems that depend on nothing but the entity.
	findings []finding
	// fixes holds what to change for those findings that the fix of their check does not suit.
	fixes map[finding]string
	// refusals are the findings that a write may not add.
	refusals   []refusal
	references []reference
	groups     []group
	validity   *validity
	obtained   *obtained
	source     *certificateSource
	sni        *serverName
	// upstream is the group of the upstream that a service's host would name.
	upstream group
	// mayBeReserved is set for a plugin that a tenant without vaults could not have written.
	mayBeReserved bool
	// name and config are set for an enabled plugin, and traffic for a route.
	name    string
	config  *chain.Config[*summary]
	traffic chain.Traffic
	// mayLogIn is set for a plugin that may identify the consumer.
	mayLogIn       bool
	needsConsumer  bool
	needsPreflight bool
	// guard is nil except for an enforced plugin that is not optional.
	guard          *guard
	needsCountries bool
	// public is set for a route or plugin that has the tag to allow openAuthentication.
	public bool
	// match is set for most HTTP routes, and backend for an enabled service.
	match   *takeover.Route
	backend *takeover.Backend
	// redirects is set for a route that calls no backend, and mayBypass for one with the tag to allow bypassedGuard.
	redirects, mayBypass bool
	// denials is set for an enforced plugin that can deny or remove by name.
	denials *denials
	// storedState names what the entity keeps in the control plane's store.
	storedState []string
	// lacksOptions is set for a route whose methods exclude OPTIONS, and listsOptions if they name it.
	lacksOptions, listsOptions bool
	disabled                   bool
	// readsConsumer is set for a plugin whose condition does so.
	readsConsumer bool
	// readsClaims is set for a plugin whose condition or templates do so.
	readsClaims bool
	// requestLiterals are the paths, hosts and methods in a plugin's condition.
	requestLiterals []condition.Literal
	// countsFailedLogins is set for a limiter that is meant to.
	countsFailedLogins bool
	// selections are what a plugin expects others to offer.
	selections []selection
	// file is zero unless a plugin reads one.
	file nodeFile
	// label is set only in a dry run, whose entities are not in the store.
	label *label
}

type finding struct {
	check   check
	message string
}

func (s *summary) report(c check, format string, args ...any) {
	f := finding{c, fmt.Sprintf(format, args...)}
	if !slices.Contains(s.findings, f) {
		s.findings = append(s.findings, f)
	}
}

func (s *summary) reportWithFix(f finding, fix string) {
	s.report(f.check, "%s", f.message)
	s.setFix(f, fix)
}

func (s *summary) setFix(f finding, fix string) {
	if s.fixes == nil {
		s.fixes = map[finding]string{}
	}
	s.fixes[f] = fix
}

// isChecked reports whether a check applies to a stored entity, without decoding it.
func (c *Checker) isChecked(kind string, body []byte) bool {
	switch kind {
	case kindRoutes, kindServices, kindUpstreams, kindPlugins, kindVaults, kindBackends, kindListeners, kindSNIs, kindCertificates, kindCACertificates,
		entity.ConsumerGroups.Kind():
		return body != nil
	}
	return mayStandForSecret(body)
}

// needsInspection is like isChecked, but also finds the credentials that may break a rule.
func (c *Checker) needsInspection(kind string, body []byte) bool {
	if c.isChecked(kind, body) {
		return true
	}
	def := c.o.Kinds.ByKind(kind)
	return def != nil && mayBreakRules(def.Schema, body)
}

// mayBreakRules reports whether a stored entity has a string in a field that a rule names, and the values that the
// rule applies to. It does not decode the entity, so it supports only rules about top-level strings.
func mayBreakRules(of *schema.Schema, body []byte) bool {
	has := func(fields []string, prefix string) bool {
		return slices.ContainsFunc(fields, func(field string) bool { return bytes.Contains(body, []byte(`"`+field+`":"`+prefix)) })
	}
	fails := func(c schema.Clause) bool {
		return !c.Not && len(c.Is) > 0 && !slices.ContainsFunc(c.Is, func(value string) bool { return has(c.Fields, value) })
	}
	return slices.ContainsFunc(of.Rules, func(r schema.Rule) bool {
		if r.Type == schema.RuleName {
			return hasOddName(r, body)
		}
		return has(r.Fields, "") && !slices.ContainsFunc(r.When, fails)
	})
}

// inspect returns the summary and the decoded form of a stored entity, or nil if no check applies to it.
func (c *Checker) inspect(r ref, body []byte) (*summary, schema.Object) {
	def := c.o.Kinds.ByKind(r.kind)
	if def != nil && def.Schema.Runtime {
		return c.inspectObtained(ref{def.Kind(), r.id}, body)
	}
	if def == nil || !c.needsInspection(r.kind, body) {
		return nil, nil
	}

	o, err := schema.DecodeObject(body)
	if err != nil {
		return nil, nil // data planes report it as held back
	}

	s := &summary{ref: ref{def.Kind(), strings.Clone(r.id)}, workspace: text(o, schema.WorkspaceID), route: text(o, "route.id"), service: text(o, "service.id")}
	c.findTolerated(s, def, o)
	if o["enabled"] == false {
		s.disabled = true
		return s, o
	}

	guarded := guardsOf(c.o.Plugins, def, o)
	if r.kind == kindPlugins || o["consumer"] == nil || mayBreakRules(def.Schema, body) { // credentials are too many to keep all their references
		s.applyRules(def.Schema, o, guarded)
	}
	if c.o.Stateless {
		for _, what := range s.storedState {
			s.report(needsStore, "the control plane is stateless, so each takeover loses %s", what)
		}
	}

	switch r.kind {
	case kindRoutes:
		s.inspectRoute(o)
		c.inspectMatch(s, o)
		s.inspectComparisons(o)
	case kindServices:
		s.inspectService(o)
	case kindUpstreams:
		s.groups = []group{groupOf(named, s.workspace+text(o, "name"))}
	case kindBackends:
		s.groups = []group{groupOf(routesOf, s.service), groupOf(backendsOf, s.route)}
	case kindPlugins:
		s.inspectPlugin(o, c.o.Plugins)
		s.inspectGuard(o, c.o.Plugins)
		s.inspectDenials(o, c.o.Plugins.Declared(s.name))
		s.inspectCountries(o, c.o.Plugins.Declared(s.name))
		s.inspectNodeFile(o, c.o.Plugins.Declared(s.name))
		s.inspectTenancy(flow.Rules{Plugins: c.o.Plugins, Schema: def.Schema}, o, c.o.EnforceRBAC)
		c.inspectLua(s, o)
		s.inspectCondition(o)
		s.inspectClaims(o)
		s.inspectLoginLimit(o, c.o.Plugins.Declared(s.name))
		s.inspectOffers(o, c.o.Plugins.Declared(s.name))
		s.inspectIgnoredInput(o, c.o.Plugins.Declared(s.name))
		s.inspectCertificateSource(c.o.Plugins.Declared(s.name), o)
	case kindSNIs:
		s.inspectSNI(o)
	case kindCertificates, kindCACertificates:
		s.validity = validityOf(o)
	}

	if def.Hints != nil {
		s.addHints(def, o)
	}
	s.inspectSecrets(def.Schema, o, guarded)
	return s, o
}

// addHints reports the warnings that a kind declares. A warning quotes its field, so for a secret field it is
// replaced with a generic text.
func (s *summary) addHints(def *entity.Def, o schema.Object) {
	for _, hint := range def.Hints(o) {
		field := hint[:max(0, strings.IndexAny(hint, ".:"))]
		_, secrets := mask.Entity(def.Schema, schema.Object{field: o[field]})
		if len(secrets) > 0 {
			hint = field + " is slow, outdated or ambiguous; the response to a write of it has the details"
		}
		s.report(riskyPattern, "%s", hint)
	}
}

// text returns a copy of the string at a dotted path, which does not keep the entity in memory.
func text(o schema.Object, path string) string {
	value, _ := schema.Get(o, path).(string)
	return strings.Clone(value)
}

// texts returns the elements of a list as strings.
func texts(value any) []string {
	list, _ := value.([]any)
	out := make([]string, len(list))
	for i, element := range list {
		out[i] = fmt.Sprint(element)
	}
	return out
}
