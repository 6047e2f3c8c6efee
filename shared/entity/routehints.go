package entity

import (
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// routeHints returns a function that warns about a route's backtracking regular expressions, and adds
// the expression compiler's warnings.
func routeHints(s *schema.Schema, expression func(string, []string) []string) func(schema.Object) []string {
	return func(o schema.Object) []string {
		if _, err := s.RegexSize(o); err != nil {
			return nil
		}

		var out []string
		regex := func(field, pattern string) {
			if r, err := schema.CompileRegex(pattern); err == nil && r.Linear() == nil {
				out = append(out, field+": "+schema.Backtracking(pattern))
			}
		}

		for i, p := range stringElements(o["paths"]) {
			if pattern, ok := strings.CutPrefix(p, "~"); ok {
				regex("paths."+strconv.Itoa(i+1), pattern)
			}
		}
		headers, _ := o["headers"].(schema.Object)
		for name, values := range headers {
			for _, v := range stringElements(values) {
				if pattern, ok := strings.CutPrefix(v, "~*"); ok {
					regex("headers."+name, pattern)
				}
			}
		}
		slices.Sort(out)

		if text, ok := o["expression"].(string); ok && expression != nil {
			for _, hint := range expression(text, stringElements(o["protocols"])) {
				out = append(out, "expression: "+hint)
			}
		}
		return out
	}
}

func stringElements(v any) []string {
	list, _ := v.([]any)
	out := make([]string, 0, len(list))
	for _, e := range list {
		s, _ := e.(string)
		out = append(out, s)
	}
	return out
}
