package traffic

import (
	"fmt"
	"testing"
	"time"
)

func TestMarksSurviveTheRollUp(t *testing.T) {
	now := time.Unix(6000, 0)
	s := New(Options{Now: func() time.Time { return now }})
	marked := Cell{Key: Key{Service: "s"}, Statuses: []Count{{200, 1}, {503, 2}}, Configured: []Count{{503, 2}}, TimedOut: []Count{{200, 1}}}
	marked.Successes = []Count{{Opened, 3}}
	s.Add("n", "p", []Slice{{Sequence: 1, Cells: []Cell{marked, marked, {Key: Key{Service: "other"}}}}})

	now = now.Add(10 * time.Minute)
	s.Add("n", "p", nil)

	var got printedMarks
	s.EachOf(now.Add(-time.Hour), now, func(k Key) Reader {
		if k.Service != "s" {
			return nil
		}
		return &got
	})
	if want := "6000 [{503 4}] [{200 2}] [{2 6}]"; string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

type printedMarks string

func (p *printedMarks) Read(start time.Time, c *Cell) {
	*p += printedMarks(fmt.Sprint(start.Unix(), c.Configured, c.TimedOut, c.Successes))
}
