package rollout

import (
	"strconv"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/gate"
)

func TestLostNodes(t *testing.T) {
	const began = 7
	disconnected := func(lostAt uint64, ago time.Duration) nodelist.NodeStatus {
		return nodelist.NodeStatus{State: nodelist.Away, Row: nodelist.Row{LostAt: lostAt, LastSeen: time.Now().Add(-ago)}}
	}
	up := nodelist.NodeStatus{State: nodelist.Applied}
	crashed, crashedEarlier, back := up, up, up
	back.Connection = time.Now().UnixNano()
	crashed.CrashedAt, crashedEarlier.CrashedAt = began, began-1
	gone, justGone := disconnected(began, lostAfter), disconnected(began, 0)

	type group map[*nodelist.NodeStatus]int
	for _, test := range []struct {
		name           string
		staged, others group
		disabled       []string
		want           Action
	}{
		{"crashed and restarted", group{&crashed: 1}, group{&up: 3}, nil, rollback},
		{"gone", group{&gone: 1}, group{&up: 3, new(disconnected(began-1, time.Hour)): 50}, nil, rollback},
		{"may still fail over", group{&justGone: 1}, group{&up: 3}, nil, ""},
		{"crashed before the stage", group{&crashedEarlier: 1}, group{&up: 3}, nil, advance},
		{"its control plane is down", group{new(disconnected(0, time.Hour)): 1}, group{&up: 3}, nil, Pause},
		{"all nodes are cut off", group{&gone: 1}, group{&gone: 1, &justGone: 2}, nil, Pause},
		{"the others are just back from an outage", group{&gone: 1}, group{&back: 1, &gone: 2}, nil, ""},
		{"one other has reconnected", group{&gone: 1}, group{&back: 1, &up: 2}, nil, rollback},
		{"one of many", group{&crashed: 1, &up: 249}, group{&up: 750}, nil, advance},
		{"a significant few of many", group{&crashed: 12, &up: 238}, group{&up: 750}, nil, rollback},
		{"disabled", group{&gone: 1}, group{&up: 3}, []string{gate.LostNodes}, Pause},
	} {
		r := &Rollout{State: Running, Revision: began, Stages: []Stage{{BakeSeconds: new(1.0)}}, Gates: gate.Settings{Disabled: test.disabled}}
		o := &observation{to: time.Now(), serving: 1}

		var fleet []nodelist.NodeStatus
		for i, g := range []group{test.staged, test.others} {
			for n, count := range g {
				for range count {
					n.ID = strconv.Itoa(len(fleet))
					if fleet = append(fleet, *n); i > 0 {
						continue
					}
					if r.Nodes = append(r.Nodes, Node{ID: n.ID}); n.State == nodelist.Away {
						o.missing = n
					}
				}
			}
		}

		r.Evidence.Checks = append(o.checkLostNodes(r, fleet), gate.Check{Verdict: gate.Passed})
		if got, reason := nextAction(r, o); got != test.want {
			t.Errorf("%s: got %q (%s), want %q", test.name, got, reason, test.want)
		}
	}
}

// A request that hangs from the very start of a stage is counted, whatever the reporting interval.
func TestBlockedClient(t *testing.T) {
	for _, slice := range []time.Duration{time.Second, 5 * time.Second} {
		m := New(Options{Traffic: traffic.New(traffic.Options{})})
		m.o.Traffic.Add("other", "process", []traffic.Slice{{Sequence: 1, Age: 3 * time.Second, Length: slice, Cells: []traffic.Cell{{
			Key: traffic.Key{Route: "r"}, Statuses: []traffic.Count{{Of: 200, N: 100}}, Total: []traffic.Count{{Of: 1, N: 100}},
		}}}})
		r := &Rollout{StageStartedAt: now() - 12, Nodes: []Node{{ID: "staged"}}, Gates: gate.Defaults()}
		fleet := []nodelist.NodeStatus{{Row: nodelist.Row{ID: "staged"}, Waiting: &nodereport.WaitingReport{
			At: r.StageStartedAt.add(12 * time.Second), Groups: []nodereport.Waiting{{Route: "r", Seconds: 12, Requests: 1}},
		}}}
		if got := m.evaluatePeriod(r, fleet, nil, r.StageStartedAt.add(m.edgeMargin()), time.Now(), 1, false).Checks[0]; got.Gate != gate.P99 ||
			got.Verdict != gate.Failed {
			t.Errorf("slices of %v: got %+v", slice, got)
		}
	}
}

// Long-polling requests look equally slow on all nodes, whenever each node last reported.
func TestLongPollingIsNotSlower(t *testing.T) {
	from := time.Now().Add(-9 * time.Second)
	var samples [2]gate.Sample
	for i, reported := range []int{9, 4} { // seconds after from
		report := &nodereport.WaitingReport{At: from.Add(time.Duration(reported) * time.Second)}
		for age := 1; age <= reported; age++ {
			report.Groups = append(report.Groups, nodereport.Waiting{Route: "r", Seconds: uint16(age), Requests: 100})
		}
		addWaiting(&samples[i], report, from)
	}
	for _, c := range gate.Evaluate(new(gate.Defaults()), &gate.Trial{Staged: &samples[0], Baseline: &samples[1]}) {
		if c.Gate == gate.P99 && c.Verdict != gate.Passed {
			t.Errorf("got %+v", c)
		}
	}
}
