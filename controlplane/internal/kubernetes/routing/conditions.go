package routing

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Conditions holds what Kong's annotations add to every match of an object.
type Conditions struct {
	// Terms are expressions that must all be true.
	Terms []string
	// Aliases are further hostnames.
	Aliases []string
	// RegexPriority orders paths that are regular expressions.
	RegexPriority int

	// kinds counts methods, headers and SNIs once each.
	kinds, headers int
}

// TakeConditions removes the match fields of a traditional route, which a route with an expression
// cannot have, and converts them. With an error it returns the valid ones.
func TakeConditions(fields schema.Object) (c Conditions, err error) {
	c.kinds += c.add(fields["methods"], func(method string) string { return Predicate("http.method", "==", method) })
	c.kinds += c.add(fields["snis"], func(name string) string {
		return AnyOf(Predicate("net.protocol", "==", "http"), Hostname("tls.sni", strings.ToLower(name)))
	})

	headers, _ := fields["headers"].(schema.Object)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		if invalid := checkHeader(name, texts(headers[name])); invalid != nil {
			err = fmt.Errorf("annotation %sheaders.%s: %w", kong.Prefix, name, invalid)
			continue
		}
		c.headers += c.add(headers[name], func(value string) string {
			if pattern, ok := strings.CutPrefix(value, "~*"); ok {
				return Predicate(Header(name), "~", "(?i)"+pattern)
			}
			return Predicate("lower("+Header(name)+")", "==", strings.ToLower(value))
		})
	}
	c.kinds += min(c.headers, 1)

	for _, alias := range texts(fields["hosts"]) {
		if host := strings.ToLower(alias); len(validation.IsDNS1123Subdomain(strings.TrimPrefix(host, "*."))) == 0 {
			c.Aliases = append(c.Aliases, host)
		} else {
			err = fmt.Errorf("annotation %shost-aliases: %q is not a host name, with an optional leading wildcard", kong.Prefix, alias)
		}
	}

	if priority, _ := fields["regex_priority"].(int64); priority < math.MinInt16 || priority > math.MaxInt16 {
		err = fmt.Errorf("annotation %sregex-priority: expected a number from %d to %d", kong.Prefix, math.MinInt16, math.MaxInt16)
	} else {
		c.RegexPriority = int(priority)
	}

	for _, name := range []string{"methods", "snis", "headers", "hosts", "regex_priority"} {
		delete(fields, name)
	}
	return c, err
}

// add adds a term that matches any value of a list, and returns the number of terms that it added.
func (c *Conditions) add(list any, predicate func(string) string) int {
	values := texts(list)
	if len(values) == 0 {
		return 0
	}
	for i, value := range values {
		values[i] = predicate(value)
	}
	c.Terms = append(c.Terms, AnyOf(values...))
	return 1
}

func checkHeader(name string, values []string) error {
	if len(values) == 0 || name == "" || strings.EqualFold(name, "host") {
		return errors.New("expected the name of a header other than Host, and its values")
	}
	for _, value := range values {
		if pattern, ok := strings.CutPrefix(value, "~*"); ok {
			if _, err := schema.CompileRegex(pattern); err != nil {
				return err
			}
		}
	}
	return nil
}

func texts(value any) (out []string) {
	list, _ := value.([]any)
	for _, item := range list {
		out = append(out, fmt.Sprint(item))
	}
	return out
}
