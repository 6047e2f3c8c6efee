package e2e

import (
	"fmt"
	"testing"
)

// Events of rule 6. Each step has its own consumer, so that a permitted loss cannot hide another.
type (
	// usageSent is a consumer's request. Without a response, it may or may not count.
	usageSent struct {
		consumer, node string
		responded      bool
	}
	// usageAtRisk means that a node, or every node for "", may have lost the counts that it has not delivered.
	usageAtRisk struct{ node string }
	// ledgerLost means that the control plane may have lost the counts that it had stored.
	ledgerLost struct{}
	// usageRead is a consumer's total. With awaited, all nodes have had time to deliver.
	usageRead struct {
		consumer string
		requests int
		awaited  bool
	}
)

// usageBounds is what a consumer's total may be.
type usageBounds struct {
	sent, seen int
	owed       map[string]int // requests that must arrive, by node
}

func (j *modelJudge) usageOf(consumer string) *usageBounds {
	if j.usage[consumer] == nil {
		j.usage[consumer] = &usageBounds{owed: map[string]int{}}
	}
	return j.usage[consumer]
}

func (j *modelJudge) addUsage(event any) {
	switch e := event.(type) {
	case usageSent:
		b := j.usageOf(e.consumer)
		b.sent++
		if e.responded {
			b.owed[e.node]++
		}
	case usageAtRisk:
		for _, b := range j.usage {
			delete(b.owed, e.node)
			if e.node == "" {
				clear(b.owed)
			}
		}
	case ledgerLost:
		for _, b := range j.usage {
			b.seen = 0
			clear(b.owed)
		}
	case usageRead:
		j.usageOf(e.consumer).seen = e.requests
	}
}

func (j *modelJudge) checkUsage(e usageRead) *modelViolation {
	b := j.usageOf(e.consumer)
	owed := 0
	for _, n := range b.owed {
		owed += n
	}
	switch {
	case e.requests > b.sent:
		return violate(ruleDoubleUsage, "%s has %d requests, and sent %d", e.consumer, e.requests, b.sent)
	case e.requests < b.seen, e.awaited && e.requests < owed:
		return violate(ruleLostUsage, "%s has %d requests, want at least %d", e.consumer, e.requests, max(b.seen, owed))
	}
	return nil
}

func meteredConsumer(step int) string { return fmt.Sprint("metered", step) }

func (m *modelRun) usageOperations() (operations []object) {
	for step := range m.plan.steps {
		name := meteredConsumer(step)
		operations = append(operations, operation("PUT", "/consumers/"+name, object{}), operation("POST", "/consumers/"+name+"/key-auth", object{"key": name}))
	}
	return operations
}

// sendMetered sends a request of the current step's consumer to each running node.
func (m *modelRun) sendMetered() {
	name := meteredConsumer(m.step)
	for _, n := range m.nodes {
		if !n.paused {
			m.record(usageSent{name, n.name, n.try("GET", "/keys?apikey="+name, nil).status == 200})
		}
	}
}

// readUsage records the total of each step's consumer so far.
func (m *modelRun) readUsage(awaited bool) {
	for step := range m.step + 1 {
		m.recordAwaited(func() any {
			r := m.c.try("GET", "/usage", nil)
			if err := r.checkStatus(200); err != nil {
				return writeAwaited{modelControlPlane, err}
			}
			name := meteredConsumer(step)
			return usageRead{name, requestsByUsername(r)[name], awaited}
		})
	}
}

func TestModelJudgesUsage(t *testing.T) {
	t.Parallel()
	none, one := usageRead{"c", 0, true}, usageRead{"c", 1, true}
	for name, test := range map[string]struct {
		history []any // after one request to the node a
		want    modelRule
	}{
		"counted once":             {[]any{one}, ""},
		"counted twice":            {[]any{usageRead{"c", 2, false}}, ruleDoubleUsage},
		"on its way":               {[]any{usageRead{"c", 0, false}}, ""},
		"lost":                     {[]any{none}, ruleLostUsage},
		"lost in a crash":          {[]any{usageAtRisk{"a"}, none}, ""},
		"lost in another's crash":  {[]any{usageAtRisk{"b"}, none}, ruleLostUsage},
		"lost after it was stored": {[]any{one, usageAtRisk{"a"}, none}, ruleLostUsage},
		"lost with the ledger":     {[]any{one, ledgerLost{}, none}, ""},
	} {
		j := newModelJudge()
		j.add(usageSent{"c", "a", true})
		var got modelRule
		for _, event := range test.history {
			if v := j.add(event); v != nil {
				got = v.rule
			}
		}
		if got != test.want {
			t.Errorf("%s: broke %q, want %q", name, got, test.want)
		}
	}
}
