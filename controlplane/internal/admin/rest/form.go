package rest

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

const msgBarePlus = "has a +, which a form reads as a space: write %2B for a plus sign and %20 for a space, or send the field with curl -F or as JSON"

// refuseBarePlus refuses a + in a form's field in which it is rarely a space, as in curl -d key=q1+Zr. pairs are the
// decoded fields of body.
func refuseBarePlus(s *schema.Schema, body string, pairs []schema.Pair) error {
	if !strings.Contains(body, "+") {
		return nil
	}

	for i, typed := range schema.ParseForm(strings.ReplaceAll(body, "+", "%2B")) {
		isPEM := strings.Contains(typed.Value, "-----BEGIN")
		if typed.Value == pairs[i].Value || isPEM {
			continue
		}

		name, _, _ := strings.Cut(typed.Name, "[")
		name, _, _ = strings.Cut(name, ".")
		if f := s.Field(name); f != nil && rarelyHasSpaces(f) {
			return schema.Violate(name, msgBarePlus)
		}
	}
	return nil
}

// rarelyHasSpaces reports whether a field holds a route's paths, or the key or secret of a credential.
func rarelyHasSpaces(f *schema.Field) bool {
	isRoutePaths := f.Elements != nil && f.Elements.CheckName == "router_path"
	isGeneratedSecret := f.Auto && f.Visibility != schema.Public && slices.Contains([]string{"key", "secret"}, f.Name)
	return isRoutePaths || isGeneratedSecret
}
