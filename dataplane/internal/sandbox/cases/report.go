package cases

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/sandbox"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Report is the result of a run. Its JSON form is the output of --json.
type Report struct {
	Passed    int       `json:"passed"`
	Failed    int       `json:"failed"`
	Tests     []Outcome `json:"tests"`
	Unreached []string  `json:"unreached_routes"`
	Notes     []string  `json:"notes"`
}

// Outcome is the result of one case.
type Outcome struct {
	Name     string   `json:"name"`
	Passed   bool     `json:"passed"`
	Status   int      `json:"status,omitempty"`
	Route    string   `json:"route,omitempty"`
	Reason   string   `json:"reason,omitempty"`
	Failures []string `json:"failures,omitempty"`
	// RuleMatches are the firewall rules that matched.
	RuleMatches []pdk.RuleMatch `json:"rule_matches,omitempty"`

	duration time.Duration
}

// Run sends the cases in order. routes describes each route of the configuration, by ID.
func (f *File) Run(client *sandbox.Client, routes map[string]string) *Report {
	report := new(Report)
	unreached := maps.Clone(routes)
	for i := range f.cases {
		outcome, routeID := f.runCase(client, &f.cases[i])
		delete(unreached, routeID)
		report.Tests = append(report.Tests, outcome)
		if outcome.Passed {
			report.Passed++
		} else {
			report.Failed++
		}
	}
	report.Unreached = append([]string{}, slices.Sorted(maps.Values(unreached))...)
	report.Notes = append([]string{}, client.Sandbox.Notes()...)
	return report
}

func (f *File) runCase(client *sandbox.Client, c *testCase) (o Outcome, routeID string) {
	start := time.Now()
	r, err := client.Do(&c.request)
	if err != nil {
		return Outcome{Name: c.name, Failures: []string{f.locate(c.path + ".request: " + err.Error())}, duration: time.Since(start)}, ""
	}
	o = Outcome{Name: c.name, Status: r.Response.Status, Route: r.Route, Reason: r.Reason, RuleMatches: r.RuleMatches, duration: time.Since(start)}
	for _, check := range c.checks {
		if failure := check(r); failure != "" {
			o.Failures = append(o.Failures, f.locate(failure))
		}
	}
	o.Passed = len(o.Failures) == 0
	return o, r.RouteID
}

func (o *Outcome) details() []string {
	lines := slices.Clone(o.Failures)
	if o.Reason != "" {
		lines = append(lines, fmt.Sprintf("reason for %d: %s", o.Status, o.Reason))
	}
	for _, m := range o.RuleMatches {
		lines = append(lines, fmt.Sprintf("rule %d matched %s: %q", m.Rule, m.Part, m.Message))
		for _, line := range m.Advice() {
			lines = append(lines, "  "+line)
		}
	}
	return lines
}

// remarks returns the unreached routes and the notes as text.
func (r *Report) remarks() string {
	section := func(title string, lines []string) string {
		if len(lines) == 0 {
			return ""
		}
		return "\n" + title + ":\n  " + strings.Join(lines, "\n  ") + "\n"
	}
	return section("Routes that no case reached", r.Unreached) + section("Notes", r.Notes)
}

// WriteText writes the report for people.
func (r *Report) WriteText(w io.Writer) error {
	var text []byte
	for _, o := range r.Tests {
		if o.Passed {
			text = fmt.Appendf(text, "ok    %s\n", o.Name)
		} else {
			text = fmt.Appendf(text, "FAIL  %s\n      %s\n", o.Name, strings.Join(o.details(), "\n      "))
		}
	}
	_, err := fmt.Fprintf(w, "%s%s\n%d passed, %d failed\n", text, r.remarks(), r.Passed, r.Failed)
	return err
}

// WriteJSON writes the report as JSON.
func (r *Report) WriteJSON(w io.Writer) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(r)
}

type junitSuite struct {
	XMLName  xml.Name    `xml:"testsuite"`
	Name     string      `xml:"name,attr"`
	Tests    int         `xml:"tests,attr"`
	Failures int         `xml:"failures,attr"`
	Errors   int         `xml:"errors,attr"`
	Cases    []junitCase `xml:"testcase"`
	Output   string      `xml:"system-out,omitempty"`
}

type junitCase struct {
	Name    string        `xml:"name,attr"`
	Class   string        `xml:"classname,attr"`
	Seconds string        `xml:"time,attr"`
	Failure *junitFailure `xml:"failure"`
}

type junitFailure struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// JUnit returns the report as JUnit XML, with one suite of the given name.
func (r *Report) JUnit(name string) []byte {
	suite := junitSuite{Name: name, Tests: len(r.Tests), Failures: r.Failed, Output: r.remarks()}
	for _, o := range r.Tests {
		c := junitCase{Name: o.Name, Class: name, Seconds: fmt.Sprintf("%.3f", o.duration.Seconds())}
		if !o.Passed {
			c.Failure = &junitFailure{Message: o.Failures[0], Text: strings.Join(o.details(), "\n")}
		}
		suite.Cases = append(suite.Cases, c)
	}
	text, _ := xml.MarshalIndent(suite, "  ", "  ") // strings and integers always encode
	return fmt.Appendf(nil, "%s<testsuites>\n%s\n</testsuites>\n", xml.Header, text)
}
