package problems

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
)

func TestAnOutageIsListedFirstAndAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newChecker(t)
		put(t, c, "services s {}", `routes a {"paths":["/same"]}`, `routes b {"paths":["/same"]}`)
		for i := range 300 {
			status := uint32(200)
			if i >= 285 {
				status = 502
			}
			cell := traffic.Cell{Key: traffic.Key{Service: "s", Route: "r"}, Statuses: []traffic.Count{{Of: status, N: 3}}}
			c.o.Traffic.Add("n", "p", []traffic.Slice{{Sequence: uint64(i + 1), Cells: []traffic.Cell{cell}}})
			time.Sleep(time.Second)
		}

		report := list(t, c)
		const want = "error: service s: 100% of the latest 45 requests failed with 502."
		if len(report.Problems) != 3 || !strings.HasPrefix(report.Problems[0].String(), want) {
			t.Errorf("got %v, want %q and two duplicate routes", report.Problems, want)
		}

		round, err := c.findFaults(t.Context(), report)
		if err != nil || len(round.Faults) > 0 {
			t.Errorf("findFaults = %v, %v after 15 seconds, want no fault", round.Faults, err)
		}
	})
}

func TestClientsThatGiveUpAreNotRefused(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		statuses []traffic.Count
		want     string
	}{
		{[]traffic.Count{{Of: 499, N: 5}}, "aborted_requests: 100% of 5 requests were aborted by the client before the response (499)"},
		{[]traffic.Count{{Of: 401, N: 4}, {Of: 499, N: 6}}, "aborted_requests: 60% of 10 requests were aborted by the client before the response (499)"},
		{[]traffic.Count{{Of: 401, N: 8}, {Of: 499, N: 2}}, "refusing_service: 80% of 10 requests were refused with 401"},
		{[]traffic.Count{{Of: 499, N: 4}}, ""},
		{[]traffic.Count{{Of: 200, N: 50}, {Of: 499, N: 10}}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newChecker(t)
			put(t, c, "services s {}")
			cell := traffic.Cell{Key: traffic.Key{Service: "s", Route: "r"}, Statuses: test.statuses}
			c.o.Traffic.Add("n", "p", []traffic.Slice{{Sequence: 1, Length: time.Second, Cells: []traffic.Cell{cell}}})

			put(t, c, `services polled {"tags":["allow-refusing_service"]}`)
			cell.Key = traffic.Key{Service: "polled", Route: "other"}
			c.o.Traffic.Add("n", "p", []traffic.Slice{{Sequence: 2, Length: time.Second, Cells: []traffic.Cell{cell}}})

			var found []string
			for _, p := range list(t, c).Problems {
				found = append(found, p.Check+": "+p.Message)
			}
			if got := strings.Join(found, "; "); got != test.want {
				t.Errorf("statuses %v: got %q, want %q", test.statuses, got, test.want)
			}
		})
	}
}
