package notation

import (
	"github.com/sluice-gateway/sluice/shared/schema"
)

// parseChecks parses entity_checks.
func (r *schemaParser) parseChecks(path string, v any) []schema.EntityCheck {
	var out []schema.EntityCheck
	for _, e := range r.parseList(path, v) {
		o, _ := e.(schema.Object)
		if len(o) != 1 {
			r.fail(path, "each entry must be an object with one rule")
		}
		for name, rule := range o {
			out = append(out, r.parseCheck(path+"."+name, name, rule))
		}
	}
	return out
}

func (r *schemaParser) parseCheck(path, name string, v any) (c schema.EntityCheck) {
	o, _ := v.(schema.Object)
	match := func(key string) schema.Field {
		m, _ := o[key].(schema.Object)
		return r.parseAttributes(path+"."+key, m)
	}

	switch name {
	case "at_least_one_of":
		c.AtLeastOneOf = r.parseStringList(path, v)
	case "only_one_of":
		c.OnlyOneOf = r.parseStringList(path, v)
	case "mutually_exclusive":
		c.MutuallyExclusive = r.parseStringList(path, v)
	case "mutually_required":
		c.MutuallyRequired = r.parseStringList(path, v)
	case "distinct":
		c.Distinct = r.parseStringList(path, v)
	case "custom_entity_check":
		return r.parseCustomCheck(path, o)
	case "mutually_exclusive_sets":
		return r.parseExclusiveSets(path, o)
	case "conditional":
		c.Conditional = &schema.Conditional{
			If:        r.parseString(path+".if_field", o["if_field"]),
			IfMatch:   match("if_match"),
			Then:      r.parseString(path+".then_field", o["then_field"]),
			ThenMatch: match("then_match"),
			ThenErr:   r.parseOptionalString(path+".then_err", o["then_err"]),
		}
	case "conditional_at_least_one_of":
		c.ConditionalAtLeastOneOf = &schema.ConditionalAtLeastOneOf{
			If:               r.parseString(path+".if_field", o["if_field"]),
			IfMatch:          match("if_match"),
			ThenAtLeastOneOf: r.parseStringList(path+".then_at_least_one_of", o["then_at_least_one_of"]),
			ThenErr:          r.parseOptionalString(path+".then_err", o["then_err"]),
		}
		if o["else_match"] != nil {
			c.ConditionalAtLeastOneOf.ElseMatch = new(match("else_match"))
			c.ConditionalAtLeastOneOf.ElseAtLeastOneOf = r.parseStringList(path+".else_then_at_least_one_of", o["else_then_at_least_one_of"])
			c.ConditionalAtLeastOneOf.ElseErr = r.parseOptionalString(path+".else_then_err", o["else_then_err"])
		}
	default:
		r.fail(path, "this rule is unknown, or is a function, which JSON cannot express")
	}
	return c
}
