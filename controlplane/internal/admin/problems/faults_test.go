package problems

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
)

func TestTheManualListsEachFault(t *testing.T) {
	t.Parallel()
	rows := map[class]string{}
	for line := range strings.Lines(readText(t, "docs/how-to/alerts.md")) {
		for c, start := range map[class]string{fault: "| 30 seconds |", lastingFault: "| 2 minutes |", chronicFault: "| 15 minutes |"} {
			if strings.HasPrefix(line, start) {
				rows[c] = line
			}
		}
	}

	for name, about := range checks {
		if about.class != advice && holdTimes[about.class] == 0 {
			t.Errorf("%s has no class", name)
		}
		for c := range holdTimes {
			if listed := strings.Contains(rows[c], "`"+string(name)+"`"); listed != (about.class == c) {
				t.Errorf("%s: listed = %t in the row for %s of docs/how-to/alerts.md", name, listed, holdTimes[c])
			}
		}
	}
}

func TestOnlyCurrentFailuresAreFaults(t *testing.T) {
	t.Parallel()
	responses := func(status, n uint32) traffic.Cell {
		return traffic.Cell{Statuses: []traffic.Count{{Of: status, N: n}}}
	}
	unreachable := responses(502, 1)
	unreachable.UpstreamErrs = 6

	for _, test := range []struct {
		name, service string
		// cells are a minute apart.
		cells []traffic.Cell
		want  string
	}{
		{"dead backend", `{}`, []traffic.Cell{responses(200, 10), unreachable, unreachable}, "failing_service after 30s: Start"},
		{"redeploy of a quiet service", `{}`, []traffic.Cell{responses(200, 10), unreachable}, "failing_service after 10m0s: Start"},
		{"two redeploys", `{}`, []traffic.Cell{unreachable, responses(200, 10), unreachable}, "failing_service after 10m0s: Start"},
		{"tagged", `{"tags":["allow-failing_service"]}`, []traffic.Cell{unreachable}, ""},
		{"recovered", `{}`, []traffic.Cell{unreachable, responses(200, 10)}, ""},
		{"one error", `{}`, []traffic.Cell{responses(500, 1)}, ""},
		{"several errors", `{}`, []traffic.Cell{responses(500, 4), responses(500, 1)}, "failing_service after 30s: See"},
		{"aborted", `{}`, []traffic.Cell{responses(499, 50), responses(499, 50)}, "aborted_requests after 30s: Check"},
		{"aborted once", `{}`, []traffic.Cell{responses(499, 50)}, "aborted_requests after 10m0s: Check"},
		{"no longer aborted", `{}`, []traffic.Cell{responses(499, 50), responses(200, 1)}, ""},
		{"advice", `{"protocol":"http","host":"h","port":443}`, nil, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newChecker(t)
			put(t, c, "services s "+test.service)
			for i, cell := range test.cells {
				cell.Key = traffic.Key{Service: "s", Route: "r"}
				c.o.Traffic.Add("n", "p", []traffic.Slice{{Sequence: uint64(i + 1), Length: time.Second, Cells: []traffic.Cell{cell}}})
				time.Sleep(time.Minute)
			}

			got := ""
			c.o.OnFaults = func(faults []Fault) {
				for _, f := range faults {
					got += f.Check + " after " + f.Hold.String() + ": " + strings.Fields(f.Fix)[0]
				}
			}
			found := list(t, c).Problems
			c.publishFaults(found)
			if got != test.want || len(found) == 0 && test.name != "tagged" {
				t.Errorf("%s: got the faults %q of %d problems, want %q", test.name, got, len(found), test.want)
			}
		})
	}
}

func TestNodesThatComeAndGoAreNoFaults(t *testing.T) {
	t.Parallel()
	node := func(id string) Entity { return Entity{Kind: kindNodes, ID: id} }
	if nodeDisconnected.at(node("a"), "gone").needsAttention(serviceTraffic{}) {
		t.Error("a vanished node is a fault, although others are connected")
	}
	if !nodeDisconnected.at(node("a"), "gone").errorIf(true).needsAttention(serviceTraffic{}) {
		t.Error("a fleet without a connected node is no fault")
	}
	if a, b := nodeStuck.at(node("a"), "stuck").faultKey(), nodeStuck.at(node("b"), "stuck").faultKey(); a != b {
		t.Errorf("the key changes from %s to %s when the node is replaced", a, b)
	}
}
