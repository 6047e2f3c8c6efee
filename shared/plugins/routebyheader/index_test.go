package routebyheader

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

func TestIndexAgreesWithScan(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	name := func() string { return []string{"Host", "x-a", "X-A", "x_a", "x-b"}[r.IntN(5)] }
	value := func() string { return []string{"", "a", "A", "b"}[r.IntN(4)] }

	for range 1000 {
		rules := make([]rule, r.IntN(30))
		for i := range rules {
			rules[i].Condition = map[string]string{name(): value(), name(): value()}
			if r.IntN(50) == 0 {
				rules[i].Condition = nil
			}
		}
		q := &pdk.Request{Host: value()}
		for range r.IntN(4) {
			q.Header.Add(name(), value())
		}

		var want *rule
		if i := slices.IndexFunc(rules, func(r rule) bool { return r.matches(q) }); i >= 0 {
			want = &rules[i]
		}
		if got := newRuleIndex(rules).find(q); got != want {
			t.Fatalf("find(%q, %v) = %v, want %v", q.Host, q.Header.Fields(), got, want)
		}
	}
}
