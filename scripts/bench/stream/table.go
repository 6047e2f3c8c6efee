package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// tableRow is one row of the results table.
type tableRow struct {
	name, size string
	// target, moonshot and measured are formatted values. method describes how the value was measured.
	target, moonshot, measured, method string
	// verdict is "pass", "moonshot", "miss", or empty if there is no target.
	verdict string
}

// goal is a target and a stretch target (moonshot). Lower is better.
type goal struct{ target, moonshot float64 }

func (g goal) verdict(v float64) string {
	switch {
	case g.target == 0:
		return ""
	case v <= g.moonshot:
		return "moonshot"
	case v <= g.target:
		return "pass"
	default:
		return "miss"
	}
}

type table struct{ rows []tableRow }

// add appends a row for the value v and rates it against g. details holds related measurements.
func (t *table) add(what, size string, g goal, v float64, unit, details, method string) {
	f := tableRow{name: what, size: size, measured: formatNumber(v) + " " + unit, method: method, verdict: g.verdict(v)}
	if g.target != 0 {
		f.target = formatNumber(g.target) + " " + unit
	}
	if g.moonshot != 0 {
		f.moonshot = formatNumber(g.moonshot) + " " + unit
	}
	if details != "" {
		f.measured += " (" + details + ")"
	}
	t.rows = append(t.rows, f)
}

// addFailures appends a row for requests of which none may fail.
func (t *table) addFailures(what, size string, failed, sent int64, method string) {
	row := tableRow{name: what, size: size, target: "0", measured: fmt.Sprintf("%d of %d", failed, sent), method: method, verdict: "pass"}
	if failed > 0 {
		row.verdict = "miss"
	}
	t.rows = append(t.rows, row)
}

const notMeasured = "not measured"

// skip appends a row for a measurement that was not taken.
func (t *table) skip(what, size, reason string) {
	t.rows = append(t.rows, tableRow{name: what, size: size, measured: notMeasured, method: reason})
}

// writeTo writes the table as Markdown.
func (t *table) writeTo(w io.Writer) error {
	if len(t.rows) == 0 {
		return nil
	}
	var b strings.Builder
	b.WriteString("| measurement | size | result | goal | stretch goal | verdict | method |\n|---|---|---|---:|---:|---|---|\n")
	for _, r := range t.rows {
		fmt.Fprintf(&b, "| %s |\n", strings.Join([]string{r.name, r.size, r.measured, r.target, r.moonshot, r.verdict, r.method}, " | "))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func formatNumber(v float64) string {
	switch {
	case v >= 100 || v <= -100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10 || v <= -10:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}

// quantile sorts d and returns its quantile q.
func quantile(d []time.Duration, q float64) time.Duration {
	if len(d) == 0 {
		return 0
	}
	slices.Sort(d)
	return d[min(len(d)-1, int(q*float64(len(d))))]
}

func toMilliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	v = slices.Sorted(slices.Values(v))
	return v[len(v)/2]
}
