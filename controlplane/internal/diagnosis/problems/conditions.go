package problems

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	lateConsumerFinding = finding{
		falseCondition, "its condition reads the consumer, which is always absent because the plugin runs before every authentication plugin",
	}
	noConsumerFinding = finding{
		falseCondition, "its condition reads the consumer, which is always absent because no other authentication plugin runs where it applies",
	}
)

// entityFields are the fields of a condition that name entities. Consumers often come later than the configuration.
var entityFields = map[string]reference{
	"consumer.username":    {targets: []string{"consumers.username"}, lookalike: "consumers.custom_id consumer_groups.name"},
	"consumer.custom_id":   {targets: []string{"consumers.custom_id"}, lookalike: "consumers.username"},
	"consumer.id":          {targets: []string{"consumers.id"}},
	"consumer_group.names": {targets: []string{"consumer_groups.name"}},
	"consumer_group.ids":   {targets: []string{"consumer_groups.id"}},
	"route.name":           {targets: []string{"routes.name"}},
	"route.id":             {targets: []string{"routes.id"}},
	"service.name":         {targets: []string{"services.name"}},
	"service.id":           {targets: []string{"services.id"}},
}

// maxRoutesCompared bounds the routes of a service with which a condition is compared.
const maxRoutesCompared = 20

// inspectComparisons checks the expression and the headers of a route.
func (s *summary) inspectComparisons(o schema.Object) {
	if source := schema.GetString(o, "expression"); source != "" {
		s.reportMistakes("expression", condition.ReviewRoute(source))
	}
	if headers, _ := o["headers"].(schema.Object); len(headers) > 0 {
		s.reportMistakes("headers", condition.ReviewRouteHeaders(slices.Sorted(maps.Keys(headers))))
	}
}

// inspectCondition checks the condition of a plugin. It runs after inspectPlugin.
func (s *summary) inspectCondition(o schema.Object) {
	source := schema.GetString(o, "condition")
	if source == "" {
		return
	}

	review := condition.ReviewCondition(source)
	s.reportMistakes("condition", review)
	s.inspectLiterals(review.Literals, strings.Contains(source, "!"))
	s.readsConsumer = review.ReadsConsumer && !s.needsConsumer // other checks cover a plugin that needs one
	if s.readsConsumer {
		s.setFix(lateConsumerFinding, "Run it after the authentication plugin with the field ordering, or test something else.")
		s.setFix(noConsumerFinding, "Add an authentication plugin that runs before it, or test something else.")
	}
}

func (s *summary) reportMistakes(field string, review condition.Review) {
	for _, m := range review.Mistakes {
		s.refuse(field, finding{falseCondition, "in its " + field + ", " + m.Message}, m.Fix)
	}
}

// absentConsumer reports a condition that reads the consumer before a plugin can have set it.
func (q *search) absentConsumer(s *summary) []finding {
	if !s.readsConsumer {
		return nil
	}

	switch q.loginOf(s) {
	case earlyLogin, loginBetweenVisits:
		return nil
	case lateLogin:
		return []finding{lateConsumerFinding}
	}
	return []finding{noConsumerFinding}
}

// inspectLiterals records the literals of a condition that other entities must match. If it may negate, its methods
// and hosts are left out: an exception such as that for OPTIONS is often copied to routes that do not need it.
func (s *summary) inspectLiterals(literals []condition.Literal, mayNegate bool) {
	for _, l := range literals {
		r, namesEntity := entityFields[l.Field]
		isOtherCase := func(other condition.Literal) bool {
			return other.Text != l.Text && strings.EqualFold(other.Text, l.Text)
		}
		isPlain := !l.IsPrefix && !mayNegate
		switch {
		case namesEntity && !l.IsPrefix && !slices.ContainsFunc(literals, isOtherCase):
			r.path = "condition"
			r.value = l.Text
			r.public = true
			s.refer(r)
		case l.Field == "http.path", isPlain && (l.Field == "http.method" || l.Field == "http.host"):
			s.requestLiterals = append(s.requestLiterals, l)
		}
	}
}

// unreachedLiterals reports a field that a condition compares only with values that the plugin's routes never get.
func (x *index) unreachedLiterals(s *summary) (list []finding) {
	if len(s.requestLiterals) == 0 || s.scope() == s.workspace {
		return nil
	}
	routes := []*summary{s}
	what := "its route matches no such request"
	if s.route == "" {
		routes = x.groups[groupOf(routesOf, s.service)]
		what = "no route of its service matches such a request"
	}
	if len(routes) == 0 || len(routes) > maxRoutesCompared {
		return nil
	}

	isReached := func(l condition.Literal) bool {
		return slices.ContainsFunc(routes, func(user *summary) bool { return x.takeovers.MayGet(user.route, l) })
	}
	for _, field := range []string{"http.path", "http.host", "http.method"} {
		first := slices.IndexFunc(s.requestLiterals, func(l condition.Literal) bool { return l.Field == field })
		if first < 0 || slices.ContainsFunc(s.requestLiterals, func(l condition.Literal) bool { return l.Field == field && isReached(l) }) {
			continue
		}
		message := fmt.Sprintf("in its condition, %s never matches %.100q, because %s", field, s.requestLiterals[first].Text, what)
		if field == "http.path" {
			message += "; http.path is the whole path, before strip_path"
		}
		list = append(list, finding{falseCondition, message})
	}
	return list
}
