package problems

import (
	"math"

	"github.com/sluice-gateway/sluice/shared/condition"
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

// inspectExpression checks the expression of a route.
func (s *summary) inspectExpression(o schema.Object) {
	if source := schema.GetString(o, "expression"); source != "" {
		s.reportMistakes("expression", condition.ReviewRoute(source))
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
	s.readsConsumer = review.ReadsConsumer && !s.needsConsumer // other checks cover a plugin that needs one
	if s.readsConsumer {
		s.setFix(lateConsumerFinding, "Run it after the authentication plugin with the field ordering, or test something else.")
		s.setFix(noConsumerFinding, "Add an authentication plugin that runs before it, or test something else.")
	}
}

func (s *summary) reportMistakes(field string, review condition.Review) {
	for _, m := range review.Mistakes {
		s.reportWithFix(finding{falseCondition, "in its " + field + ", " + m.Message}, m.Fix)
	}
}

// absentConsumer reports a condition that reads the consumer before a plugin can have set it.
func (q *search) absentConsumer(s *summary) []finding {
	if !s.readsConsumer {
		return nil
	}

	at := s.position
	if at.priority == math.MaxInt { // its order is unknown
		at.priority = math.MinInt
	}
	at.excludesOwn = true
	switch {
	case q.hasLogin(s, at):
		return nil
	case q.hasLogin(s, position{name: at.name, priority: math.MinInt, excludesOwn: true}):
		return []finding{lateConsumerFinding}
	}
	return []finding{noConsumerFinding}
}
