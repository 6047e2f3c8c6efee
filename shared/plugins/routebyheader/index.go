package routebyheader

import (
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// ruleIndex finds the first rule that matches a request.
type ruleIndex struct {
	rules []rule
	// positions lists each rule under the header name and value of one of its conditions, in ascending order.
	positions map[string]map[string][]int
	// fallback is the position of the first rule without conditions, or len(rules).
	fallback int
}

// newRuleIndex indexes each rule under whichever of its conditions has the fewest rules so far.
func newRuleIndex(rules []rule) *ruleIndex {
	x := &ruleIndex{rules: rules, positions: map[string]map[string][]int{}, fallback: len(rules)}
	for i, r := range rules {
		if len(r.Condition) == 0 {
			x.fallback = i
			break
		}

		listed := func(name string) []int { return x.positions[name][r.Condition[name]] }
		names := slices.Sorted(maps.Keys(r.Condition))
		name := slices.MinFunc(names, func(a, b string) int { return len(listed(a)) - len(listed(b)) })

		if x.positions[name] == nil {
			x.positions[name] = map[string][]int{}
		}
		x.positions[name][r.Condition[name]] = append(listed(name), i)
	}
	return x
}

// find returns nil if no rule matches.
func (x *ruleIndex) find(q *pdk.Request) *rule {
	first := x.fallback
	for name, byValue := range x.positions {
		value, _ := singleHeader(q, name)
		for _, i := range byValue[value] {
			if i < first && x.rules[i].matches(q) {
				first = i
			}
		}
	}

	if first == len(x.rules) {
		return nil
	}
	return &x.rules[first]
}
