package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file refuses a guarded route whose path looks like a pattern. No request matches /admin/*, so a broader route
// serves /admin/users without the guard. A global guard does not count, because it runs on that route too.

// patternPaths returns the paths of a route that look like patterns, unless a plain one takes their requests, as /admin
// does for /admin/*.
func patternPaths(paths []string) (patterns []string) {
	isPattern := func(path string) bool { return !strings.HasPrefix(path, "~") && patternAsPrefix.isIn(path) }
	for _, path := range paths {
		covers := func(prefix string) bool { return strings.HasPrefix(path, prefix) && !isPattern(prefix) }
		if isPattern(path) && !slices.ContainsFunc(paths, covers) {
			patterns = append(patterns, path)
		}
	}
	return patterns
}

// suspectPaths returns a verdict if a written route has a pattern that stored, which may be nil, lacks.
func (c *clashes) suspectPaths(id string, stored schema.Object) reject.Verdict {
	route := c.routes[id]
	if len(route.patterns) == 0 {
		return nil
	}
	before := patternPaths(texts(stored["paths"]))
	i := slices.IndexFunc(route.patterns, func(path string) bool { return !slices.Contains(before, path) })
	if i < 0 {
		return nil
	}

	route.isSuspect = true
	return func() (*reject.Mistake, error) {
		guard, err := c.guardOf(id)
		if guard == "" {
			return nil, err
		}
		return patternMistake("paths", route.patterns[i], guard), nil
	}
}

// noteGuard records a guard. It returns a verdict if the write puts it on a route.
func (c *clashes) noteGuard(out, stored schema.Object) reject.Verdict {
	guard := c.describeGuard(out)
	if guard == nil {
		return nil
	}
	id := guard.Scope.Route
	on := cmp.Or(id, guard.Scope.Service)
	c.guards[on] = append(c.guards[on], guard)

	wasThere := isEnforced(stored) && schema.GetString(stored, "route.id") == id
	if id == "" || wasThere {
		return nil
	}

	// Refusing a guard must not leave a working path open, so the route may have no other. A suspect route is refused itself.
	return func() (*reject.Mistake, error) {
		route, err := c.route(id)
		if route == nil || !route.hasOnlyPatterns || route.isSuspect {
			return nil, err
		}
		return patternMistake("route", route.patterns[0], guard.Plugin.Name), nil
	}
}

// describeGuard returns nil unless a plugin guards a route or service for all callers, and lacks the check's tag.
func (c *clashes) describeGuard(o schema.Object) *chain.Config[struct{}] {
	scope := entity.PluginScope{Route: text(o, "route.id"), Service: text(o, "service.id")}
	if !isEnforced(o) || scope == (entity.PluginScope{}) || entity.PluginScopeOf(o).IsPerConsumer() || allows(o, literalPath) {
		return nil
	}

	config := chain.DescribeStored(struct{}{}, c.plugins.ByName(text(o, "name")), o)
	if !config.IsGuard {
		return nil
	}
	config.Scope = scope // its IDs do not keep the entity in memory
	return config
}

// guardOf returns the name of a guard of a route or of its services, or "".
func (c *clashes) guardOf(route string) (string, error) {
	places, err := c.placesOf(route)
	if err != nil {
		return "", err
	}

	for _, at := range places {
		for _, on := range [][2]string{{"route", at.Route}, {"service", at.Service}} {
			guards, err := c.guardsOn(on[0], on[1])
			if err != nil {
				return "", err
			}
			if steps := chain.Select(at, guards); len(steps) > 0 {
				return steps[0].Name, nil
			}
		}
	}
	return "", nil
}

// guardsOn returns the written and retained guards whose field, route or service, has an ID.
func (c *clashes) guardsOn(field, id string) ([]*chain.Config[struct{}], error) {
	guards := slices.Clone(c.guards[id])
	retained, err := c.referrers(kindPlugins, field, id)
	for _, o := range retained {
		if guard := c.describeGuard(o); guard != nil {
			guards = append(guards, guard)
		}
	}
	return guards, err
}

func patternMistake(field, path, guard string) *reject.Mistake {
	message := fmt.Sprintf("the path %s %s, and %s would not guard the requests that it stands for", schema.Shorten(path), patternAsPrefix.effect, guard)
	return &reject.Mistake{Field: field, Message: literalPath.refusalText(message, checks[literalPath].fix)}
}
