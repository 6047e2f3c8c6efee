package lockout

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// maxPrinted bounds the callers of a list in Lines.
const maxPrinted = 20

// Lines returns the report as text. r may be nil.
func (r *Report) Lines(now time.Time) (lines []string) {
	switch {
	case r == nil:
		return nil
	case r.Unavailable != nil:
		return []string{"Cannot say whom this would refuse: " + *r.Unavailable + "."}
	}

	lines = append(lines, r.Refused.lines("would be refused", now)...)
	lines = append(lines, r.MayBeRefused.lines("may be refused, depending on the requests sent", now)...)
	for _, t := range r.Takeovers {
		lines = append(lines, fmt.Sprintf("Route %s takes the requests of %s, last called %s.", t.TakenBy.label(), t.Route.label(), ago(t.LastCallAt, now)))
	}
	for _, u := range r.Unjudged {
		lines = append(lines, "Cannot be judged: "+u.String()+".")
	}
	return append(lines, r.coverage())
}

// coverage says how far the lists can be trusted.
func (r *Report) coverage() string {
	var sentences []string
	if r.RecordedSince != nil {
		sentences = append(sentences, "Calls are recorded since "+formatTime(*r.RecordedSince)+"; the last minute may be missing.")
	} else if !r.Incomplete {
		sentences = append(sentences, "This narrows access, and no calls are recorded yet.")
	}

	if r.RecordFull {
		sentences = append(sentences, "The record is full, and may lack callers.")
	}
	if r.Restricted {
		sentences = append(sentences, "Only the consumers whose usage you may read are judged.")
	}
	if r.Incomplete {
		sentences = append(sentences, "The time ran out before all callers were judged.")
	}
	return strings.Join(sentences, " ")
}

func (l *List) lines(outcome string, now time.Time) []string {
	if l.Total == 0 {
		return nil
	}

	var rows [][]string
	for _, c := range l.Callers[:min(len(l.Callers), maxPrinted)] {
		reason := c.Reason
		if c.TakenBy != nil {
			reason = "goes to route " + c.TakenBy.label() + ": " + reason
		}
		rows = append(rows, []string{c.Consumer.label(), c.Route.label(), reason, "last call " + ago(c.LastCallAt, now) + ", " + countCalls(c.Calls)})
	}

	lines := append([]string{l.subject() + " " + outcome + ":"}, align(rows)...)
	if more := l.Total - len(rows); more > 0 {
		lines = append(lines, "  ... and "+withCommas(int64(more))+" more")
	}
	return lines
}

func (l *List) subject() string {
	consumers := plural(int64(l.Consumers), "consumer")
	switch {
	case l.Consumers == 0:
		return "Anonymous callers of these routes"
	case l.Anonymous:
		return consumers + " and anonymous callers of these routes"
	case l.Consumers == 1:
		return consumers + " who calls these routes"
	}
	return consumers + " who call these routes"
}

// align returns indented lines with their cells in columns.
func align(rows [][]string) (lines []string) {
	widths := map[int]int{}
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}

	for _, row := range rows {
		for i := range len(row) - 1 {
			row[i] = fmt.Sprintf("%-*s", widths[i], row[i])
		}
		lines = append(lines, "  "+strings.Join(row, "   "))
	}
	return lines
}

// String returns a text such as "opa on orders, stock".
func (u Unjudged) String() string {
	var names []string
	for _, r := range u.Routes {
		names = append(names, r.label())
	}

	text := u.Guard + " on " + strings.Join(names, ", ")
	if more := u.Total - len(u.Routes); more > 0 {
		text += " and " + plural(int64(more), "more route")
	}
	return text
}

func (c *Consumer) label() string {
	if c == nil {
		return "(anonymous)"
	}
	return *cmp.Or(c.Username, c.CustomID, &c.ID)
}

func (r Route) label() string {
	name := *cmp.Or(r.Name, &r.ID)
	if r.Workspace == "" || r.Workspace == "default" {
		return name
	}
	return r.Workspace + "/" + name
}

func formatTime(at int64) string { return time.Unix(at, 0).UTC().Format("2006-01-02 15:04 MST") }

// ago describes a Unix time, as in "2 hours ago".
func ago(at int64, now time.Time) string {
	const day = 24 * time.Hour
	age := now.Sub(time.Unix(at, 0))
	switch {
	case age < time.Minute:
		return "just now"
	case age < time.Hour:
		return plural(int64(age/time.Minute), "minute") + " ago"
	case age < day:
		return plural(int64(age/time.Hour), "hour") + " ago"
	case age < 2*day:
		return "yesterday"
	}
	return plural(int64(age/day), "day") + " ago"
}

// countCalls rounds a large count to two digits, because it is approximate.
func countCalls(n int64) string {
	if n < 100 {
		return plural(n, "call")
	}
	unit := int64(math.Pow10(len(strconv.FormatInt(n, 10)) - 2))
	return "about " + plural((n+unit/2)/unit*unit, "call")
}

func plural(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return withCommas(n) + " " + noun + "s"
}

func withCommas(n int64) string {
	if n < 1000 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}
