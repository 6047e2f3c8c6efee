package nginx

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Canary tells which requests of a main Ingress go to its canary.
type Canary struct {
	// Rules are tried in order. Of the requests that match none, Weight in Total go to the canary.
	Rules         []CanaryRule
	Weight, Total int
	// DropsAffinity is set if the main Ingress has sticky sessions and the canary has none.
	DropsAffinity bool
}

// CanaryRule decides the requests in which a header matches a regular expression.
type CanaryRule struct {
	// Name is unique among the rules of a Canary.
	Name, Header, Pattern string
	ToCanary              bool
}

// IsCanary reports whether an Ingress only adds backends to the paths of another.
func IsCanary(ing *networkingv1.Ingress) bool { return isTrue(annotation(ing, "canary")) }

var tokenPattern = regexp.MustCompile(`^[\w-]*$`)

// ParseCanary reads the annotations of a canary, which inherits all others from its main Ingress. It
// fails if the canary asks for a restriction that it would not inherit.
func ParseCanary(v *graph.View, canary, main *networkingv1.Ingress, nginxClass bool) (*Canary, error) {
	r := newReader(v, canary)
	r.text("canary")

	c := &Canary{Total: r.number("canary-weight-total", 1, 1e6, 100)}
	if nginxClass && c.Total < 100 {
		r.ignoreInert("canary-weight-total", "it is at least 100")
		c.Total = 100
	}
	c.Weight = min(r.number("canary-weight", 0, 1e6, 0), c.Total)

	if header := r.text("canary-by-header"); !tokenPattern.MatchString(header) {
		r.refuse("canary-by-header", "expected a header name")
	} else if header != "" {
		c.Rules = r.headerRules(header)
	}
	if cookie := r.text("canary-by-cookie"); cookie != "" {
		for _, value := range []string{"always", "never"} {
			pattern := `(^|;\s*)` + regexp.QuoteMeta(cookie) + "=" + value + `\s*(;|$)`
			c.Rules = append(c.Rules, CanaryRule{"cookie-" + value, "cookie", pattern, value == "always"})
		}
	}

	switch r.text("affinity-canary-behavior") {
	case "", "sticky":
	case "legacy":
		c.DropsAffinity = SessionCookie(main) != "" && SessionCookie(canary) == ""
	default:
		r.ignore("affinity-canary-behavior", "expected sticky or legacy")
	}

	for _, name := range slices.Sorted(maps.Keys(r.unread)) {
		switch value := r.text(name); {
		case value == annotation(main, name):
		case strings.Contains(name, "snippet"), restrictsAccess(name, value):
			r.refuse(name, "differs from that of Ingress %s, whose annotations apply", main.Name)
		default:
			r.ignore(name, "a canary inherits the annotations of Ingress "+main.Name)
		}
	}

	for _, name := range kong.PluginNames(canary.Annotations) {
		if !slices.Contains(kong.PluginNames(main.Annotations), name) {
			return nil, fmt.Errorf("annotation %splugins: %s is not on Ingress %s, whose plugins apply", kong.Prefix, name, main.Name)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(canary.Annotations)) {
		switch name, isKong := strings.CutPrefix(key, kong.Prefix); {
		case !isKong && key != "ingress.kubernetes.io/force-ssl-redirect", name == "plugins", canary.Annotations[key] == main.Annotations[key]:
		case name == "methods", name == "snis", name == "protocols", strings.HasPrefix(name, "headers."):
			return nil, fmt.Errorf("annotation %s: differs from that of Ingress %s, whose annotations apply", key, main.Name)
		default:
			v.Warn(kinds.Ingress.Ref(canary), "IgnoredAnnotation", "annotation %s is ignored: a canary inherits the annotations of Ingress %s", key, main.Name)
		}
	}
	return c, r.err
}

func (r *reader) headerRules(header string) []CanaryRule {
	if value := r.text("canary-by-header-value"); value != "" {
		return []CanaryRule{{"header", header, "^" + regexp.QuoteMeta(value) + "$", true}}
	}
	if pattern := r.text("canary-by-header-pattern"); pattern != "" {
		if _, err := schema.CompileRegex(pattern); err != nil {
			r.refuseFor("canary-by-header-pattern", err)
		}
		return []CanaryRule{{"header", header, pattern, true}}
	}
	return []CanaryRule{{"header", header, "^always$", true}, {"header-never", header, "^never$", false}}
}
