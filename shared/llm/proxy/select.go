package proxy

import (
	"errors"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/llm"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// selectTargets finds the targets that may serve the request. If the request names a model alias, only
// targets with that alias qualify. If it names a model, targets with that name are preferred, and
// targets without an alias are the fallback. Errors are safe to send to the client.
func (r *request) selectTargets(x *pdk.Exchange) error {
	var aliased, named, others []int
	var choices []string
	all := r.targetsForPath(x.Request.Path)
	for _, i := range all {
		t := &r.Targets[i]
		call, err := t.For(x) // an error is reported later, by prepareAttempt
		m := &call.Model
		acceptsModel := err != nil || m.Name == "" || m.Name == r.model
		switch {
		case m.Alias != "" && m.Alias == r.model:
			aliased = append(aliased, i)
		case r.model != "" && acceptsModel:
			named = append(named, i)
		case m.Alias == "":
			others = append(others, i)
			choices = append(choices, m.Name)
		default:
			choices = append(choices, m.Alias)
		}
	}

	switch {
	case aliased != nil:
		r.tiers[0] = aliased
	case named != nil:
		r.tiers = [2][]int{named, others}
	case r.model != "":
		slices.Sort(choices)
		return errors.New("cannot use own model - must be: " + strings.Join(slices.Compact(choices), ", "))
	case others != nil && r.operation == llm.OpManage: // a target with an alias may have stored the object
		r.tiers = [2][]int{others, slices.DeleteFunc(all, func(i int) bool { return r.Targets[i].Model.Alias == "" })}
	case others != nil:
		r.tiers[0] = others
	default:
		r.tiers[0] = all
	}

	r.selectAccount()
	r.untried = r.tiers
	return nil
}

// targetsForPath returns the targets whose route type matches the path, or all targets if none does.
func (p *proxy) targetsForPath(path string) []int {
	var all, matching []int
	for i := range p.Targets {
		all = append(all, i)
		if p.Targets[i].MatchesPath(path) {
			matching = append(matching, i)
		}
	}
	if matching != nil {
		return matching
	}
	return all
}
