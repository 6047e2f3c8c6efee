package plan

import (
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// admittedView memoizes lookups in the plan that admitted a request, so that the plan need not stay in memory. A new
// lookup goes to the admitting plan during a Grant's first check, and later to the plan of the previous check.
type admittedView struct {
	source  pdk.View
	answers map[question]any
}

type question struct {
	method       string
	def          *entity.Def
	field, value string
}

func answer[T any](v *admittedView, q question, ask func() T) T {
	if _, ok := v.answers[q]; !ok {
		if v.answers == nil {
			v.answers = map[question]any{}
		}
		v.answers[q] = ask()
	}

	result, _ := v.answers[q].(T)
	return result
}

func (v *admittedView) ByID(def *entity.Def, id string) any {
	return answer(v, question{"ByID", def, "", id}, func() any { return v.source.ByID(def, id) })
}

func (v *admittedView) ByKey(def *entity.Def, field, value string) any {
	return answer(v, question{"ByKey", def, field, value}, func() any { return v.source.ByKey(def, field, value) })
}

func (v *admittedView) ByForeign(def *entity.Def, field, id string) []any {
	return answer(v, question{"ByForeign", def, field, id}, func() []any { return v.source.ByForeign(def, field, id) })
}

func (v *admittedView) ConsumerGroups(consumer string) []*entity.ConsumerGroup {
	return answer(v, question{"ConsumerGroups", nil, "", consumer}, func() []*entity.ConsumerGroup { return v.source.ConsumerGroups(consumer) })
}
