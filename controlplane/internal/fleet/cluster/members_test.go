package cluster

import (
	"testing"
	"time"
)

func TestRankCountsNewerLiveMembers(t *testing.T) {
	t.Parallel()
	started := time.Unix(1000, 0)
	later := started.Add(time.Second)
	for _, test := range []struct {
		name  string
		other Member
		want  int
	}{
		{"older", Member{ID: "z", StartedAt: started.Add(-time.Second)}, 0},
		{"newer", Member{ID: "a", StartedAt: later}, 1},
		{"same time, lower ID", Member{ID: "a", StartedAt: started}, 0},
		{"same time, higher ID", Member{ID: "z", StartedAt: started}, 1},
		{"lost the backend just before", Member{ID: "a", StartedAt: later, Age: 2 * DownAfter}, 1},
		{"long gone", Member{ID: "a", StartedAt: later, Age: rankedFor}, 0},
	} {
		silent := test.other // an older release, or one without the setting
		test.other.PostsAlerts = true
		c := &Cluster{id: "m", started: started, members: []Member{test.other, silent}}
		if got := c.Rank(); got != test.want {
			t.Errorf("%s: Rank() = %d, want %d", test.name, got, test.want)
		}
	}
}
