// Package firewall implements the firewall plugin, which inspects requests with Coraza and the OWASP Core Rule Set.
// It changes no request, and inspects no response.
package firewall

import (
	"context"
	"regexp"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const pluginName = "firewall"

// How long a request waits for a turn. A config that refuses nothing must not hold up traffic for long.
const (
	enforcingWait = 10 * time.Second
	passiveWait   = time.Second
)

// Plugin is the firewall plugin. It runs after authentication and rate limits, which are cheaper, and before
// transformers and caches.
var Plugin = &pdk.Plugin{
	Name:        pluginName,
	Priority:    890,
	Role:        pdk.RolePolicy,
	OnlyRefuses: true,
	Schema:      pluginSchema,
	Build:       pdk.Build(build),
	Metrics:     appendMetrics,
	Traits:      trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Reads, IgnoredInput: ignoredInput},
}

type plugin struct {
	config
	rules    *ruleSet
	removals []removal
	// graphQLPaths is config.graphql_paths in lower case.
	graphQLPaths []wildcard
	turns        *turns
	counts       *counts
	log          hclog.Logger
	// passive means that the config refuses no request.
	passive bool
	// judgesAddress is set if a rule tests the client's address.
	judgesAddress bool
}

// addressVariable matches the client's address as a rule's target, but not in a macro such as %{REMOTE_ADDR}.
var addressVariable = regexp.MustCompile(`(?im)^[^#\n]*[\s|"]REMOTE_(?:ADDR|HOST)\b`)

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p, err := newPlugin(env, c)
	if err != nil {
		return pdk.Phases{}, err
	}

	// Compiling here would delay the rest of the node's configuration, which may revoke access.
	env.Go(func(ctx context.Context) {
		if err := p.rules.compileWhenIdle(ctx); err != nil {
			p.log.Error("cannot compile the rules", "plugin_id", env.PluginID(), "error", err)
		}
	})
	return pdk.Phases{Access: p.access}, nil
}

func newPlugin(env pdk.Env, c config) (*plugin, error) {
	source := ruleSource{rules: c.Rules, core: c.CoreRuleSet, inspectBody: c.InspectBody, maxValues: c.MaxValues}
	source.unscreened = !canScreen(env)
	rules := env.Shared(source.key(), func() any { return newRuleSet(source) }).(*ruleSet)

	var program *program
	var err error
	if env.Validating() {
		program, err = validate(source)
	} else {
		program, err = rules.program()
	}
	if err != nil {
		return nil, schema.Violate("config.rules", err.Error())
	}

	removals, err := resolveExclusions(c.Exclusions, program, env.Validating())
	if err != nil {
		return nil, schema.Violate("config.exclusions", err.Error())
	}

	p := &plugin{
		config:   c,
		rules:    rules,
		removals: removals,
		turns:    env.Shared("turns", func() any { return newTurns(concurrency(env)) }).(*turns),
		counts:   env.Shared(countsKey, func() any { return newCounts() }).(*counts),
		log:      env.Logger(),
		passive:  env.LogOnly() || !program.canRefuse,
	}
	p.judgesAddress = addressVariable.MatchString(c.Rules)
	for _, path := range c.GraphQLPaths {
		p.graphQLPaths = append(p.graphQLPaths, newWildcard(strings.ToLower(strings.TrimSuffix(path, "/"))))
	}
	return p, nil
}

func (p *plugin) maxWait() time.Duration {
	if p.passive {
		return passiveWait
	}
	return enforcingWait
}
