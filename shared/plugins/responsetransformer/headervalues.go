package responsetransformer

import (
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// valueRemoval removes the values of a header that match a pattern.
type valueRemoval struct {
	name    string
	pattern *regexp.Regexp
}

// parseHeaderRemovals separates bare names from entries of the forms name:value and name:/regex/.
func parseHeaderRemovals(texts []string) (names []string, values []valueRemoval, _ error) {
	for _, text := range texts {
		name, value := schema.SplitEntry(text)
		name = strings.TrimSpace(name)

		value = strings.TrimSpace(value)
		if value == "" {
			names = append(names, name)
			continue
		}

		source := literalPattern(name, value)
		if len(value) > 2 && value[0] == '/' && value[len(value)-1] == '/' {
			source = value[1 : len(value)-1]
		}

		if err := schema.CheckRegexSize(source); err != nil {
			return nil, nil, err
		}

		pattern, err := regexp.Compile(source)
		if err != nil {
			return nil, nil, err
		}
		values = append(values, valueRemoval{name, pattern})
	}

	return names, values, nil
}

// literalPattern returns a pattern that matches each of the values in line.
func literalPattern(name, line string) string {
	values := splitValues(name, line)
	for i, v := range values {
		values[i] = regexp.QuoteMeta(strings.TrimSpace(v))
	}
	return "^(?:" + strings.Join(values, "|") + ")$"
}

func splitValues(name, line string) []string {
	if pdk.EqualFold(name, "Set-Cookie") { // commas in Set-Cookie do not separate values
		return []string{line}
	}
	return strings.Split(line, ",")
}

func (r valueRemoval) apply(h *pdk.Header) {
	name := h.ResolveName(r.name)
	lines := h.Values(nil, name)
	h.Del(name)
	for _, line := range lines {
		values := slices.DeleteFunc(splitValues(name, line), func(v string) bool { return r.pattern.MatchString(strings.TrimSpace(v)) })
		if len(values) > 0 {
			h.Add(name, strings.TrimSpace(strings.Join(values, ",")))
		}
	}
}
