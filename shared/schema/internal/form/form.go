// Package form parses form bodies, and field names such as "config.add[headers][]", as leniently as
// Kong's Admin API does. Package schema converts the values to the types of their fields.
package form

import (
	"strconv"
	"strings"
)

// Pair is one decoded name and value of a form.
type Pair struct {
	Name, Value string
}

// Parse parses an application/x-www-form-urlencoded body and keeps the order of its fields. As in Kong,
// an invalid escape is kept literally and a name without "=" has the value "true".
func Parse(body string) []Pair {
	var out []Pair
	for part := range strings.SplitSeq(body, "&") {
		if part == "" {
			continue
		}
		name, value, given := strings.Cut(part, "=")
		if !given {
			value = "true"
		}
		out = append(out, Pair{Name: unescape(name), Value: unescape(value)})
	}
	return out
}

func unescape(s string) string {
	if !strings.ContainsAny(s, "+%") {
		return s
	}

	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '+':
			out = append(out, ' ')
		case s[i] == '%' && i+2 < len(s):
			b, err := strconv.ParseUint(s[i+1:i+3], 16, 8)
			if err != nil {
				out = append(out, '%')
				continue
			}
			out = append(out, byte(b))
			i += 2
		default:
			out = append(out, s[i])
		}
	}

	return string(out)
}

// maxNameParts is the maximum nesting depth of a field name.
const maxNameParts = 64

// splitName splits a name such as "config.add[headers][]" into its parts. list reports a trailing "[]".
// parts is nil if the name is malformed.
func splitName(name string) (parts []string, list bool) {
	rest := name
	for {
		end := strings.IndexAny(rest, ".[")
		if end < 0 {
			end = len(rest)
		}
		if end > 0 || len(parts) == 0 {
			parts = append(parts, rest[:end])
		}
		rest = rest[end:]

		for strings.HasPrefix(rest, "[") {
			inside, after, ok := strings.Cut(rest[1:], "]")
			if !ok || len(parts) > maxNameParts {
				return nil, false
			}
			rest = after
			if inside == "" {
				// "[]" ends the name.
				if rest != "" {
					return nil, false
				}
				return parts, true
			}
			parts = append(parts, inside)
		}

		if len(parts) > maxNameParts {
			return nil, false
		}
		if rest == "" {
			return parts, false
		}
		if rest[0] != '.' || len(rest) == 1 {
			return nil, false
		}
		rest = rest[1:]
	}
}
