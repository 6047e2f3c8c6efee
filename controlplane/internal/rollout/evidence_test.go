package rollout

import (
	"strconv"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/gate"
	"github.com/sluice-gateway/sluice/controlplane/internal/hub"
)

func TestLostNodes(t *testing.T) {
	const began = 7
	away := func(lostAt uint64, ago time.Duration) hub.NodeStatus {
		return hub.NodeStatus{State: hub.Away, Row: hub.Row{LostAt: lostAt, LastSeen: time.Now().Add(-ago)}}
	}
	up := hub.NodeStatus{State: hub.Applied}
	crashed, crashedEarlier := up, up
	crashed.CrashedAt, crashedEarlier.CrashedAt = began, began-1
	gone, justGone := away(began, lostAfter), away(began, 0)
	type group map[*hub.NodeStatus]int
	for _, test := range []struct {
		name           string
		staged, others group
		disabled       []string
		want           Action
	}{
		{"crashed and restarted", group{&crashed: 1}, group{&up: 3}, nil, rollback},
		{"gone", group{&gone: 1}, group{&up: 3, new(away(began-1, time.Hour)): 50}, nil, rollback},
		{"may still fail over", group{&justGone: 1}, group{&up: 3}, nil, ""},
		{"crashed before the stage", group{&crashedEarlier: 1}, group{&up: 3}, nil, advance},
		{"its control plane is down", group{new(away(0, time.Hour)): 1}, group{&up: 3}, nil, Pause},
		{"all nodes are cut off", group{&gone: 1}, group{&gone: 1, &justGone: 2}, nil, Pause},
		{"one of many", group{&crashed: 1, &up: 249}, group{&up: 750}, nil, advance},
		{"a significant few of many", group{&crashed: 12, &up: 238}, group{&up: 750}, nil, rollback},
		{"disabled", group{&gone: 1}, group{&up: 3}, []string{gate.LostNodes}, Pause},
	} {
		r := &Rollout{State: Running, Revision: began, Stages: []Stage{{BakeSeconds: new(1.0)}}, Gates: gate.Settings{Disabled: test.disabled}}
		o := &observation{to: time.Now(), serving: 1}
		var fleet []hub.NodeStatus
		for i, g := range []group{test.staged, test.others} {
			for n, count := range g {
				for range count {
					n.ID = strconv.Itoa(len(fleet))
					if fleet = append(fleet, *n); i > 0 {
						continue
					}
					if r.Nodes = append(r.Nodes, Node{ID: n.ID}); n.State == hub.Away {
						o.missing = n
					}
				}
			}
		}
		r.Evidence.Checks = append(o.losses(r, fleet), gate.Check{Verdict: gate.Passed})
		if got, reason := decide(r, o); got != test.want {
			t.Errorf("%s: got %q (%s), want %q", test.name, got, reason, test.want)
		}
	}
}
