package ops

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/verdict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/lockout"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/impact"
)

// maxImpactRoutes is the number of busiest routes that a diff shows.
const maxImpactRoutes = 10

// syncPlan is a document and the response to its dry run.
type syncPlan struct {
	files *declarative.Files
	// client has the document's workspace.
	client local.Client
	// members is the whole response, for --json.
	members map[string]any

	Created, Updated, Deleted, Changes int
	Attached                           int
	Fingerprint                        string
	Entities                           []plannedChange
	Problems                           []verdict.Problem
	ProblemsIncomplete                 bool `json:"problems_incomplete"`
	Impact                             impact.Report
	// Lockout is nil unless the change narrows access.
	Lockout *lockout.Report
	// Effect is nil unless it was asked for.
	Effect *effectReport
}

type plannedChange struct {
	Operation, Kind, ID, Name string
	Workspace                 string
	RevokedIn                 int `json:"revoked_in"`
	Warnings, Notes           []string
	ChangedFields             []string `json:"changed_fields"`
	Parents                   map[string]string
	Fields                    []changedField
}

type changedField struct {
	Field         string
	Before, After json.RawMessage
	// Names has the names of the entities in the values, by ID.
	Names map[string]string
}

// withNames returns the field with names in place of IDs, unless those would hide the change.
func (f changedField) withNames() changedField {
	if len(f.Names) == 0 {
		return f
	}

	var pairs []string
	for id, name := range f.Names {
		quoted, _ := json.Marshal(name) // a string always encodes
		pairs = append(pairs, `"`+id+`"`, string(quoted))
	}
	names := strings.NewReplacer(pairs...)
	before := names.Replace(string(f.Before))
	after := names.Replace(string(f.After))
	if before == after {
		return f
	}
	return changedField{Field: strings.TrimSuffix(f.Field, ".id"), Before: json.RawMessage(before), After: json.RawMessage(after)}
}

// lines returns the line diff of a field with texts of several lines, and otherwise one line with its values.
func (f changedField) lines(values string) []string {
	diff := lineDiff(f.Before, f.After)
	if diff == nil {
		return []string{"    " + f.Field + ": " + values}
	}

	lines := []string{"    " + f.Field + ":"}
	for _, line := range diff {
		lines = append(lines, "      "+line)
	}
	return lines
}

// label returns a text such as "plugin cors (route orders)".
func (c *plannedChange) label() string {
	words := []string{strings.TrimSuffix(c.Kind, "s"), cmp.Or(c.Name, c.ID)}
	for _, field := range slices.Sorted(maps.Keys(c.Parents)) {
		words = append(words, "("+field+" "+c.Parents[field]+")")
	}
	return strings.Join(words, " ")
}

func (p *syncPlan) notCompared() string {
	if p.Attached == 0 {
		return ""
	}
	return fmt.Sprintf(" Not compared: %d attached from outside select_tags.", p.Attached)
}

func (p *syncPlan) print(out io.Writer) error {
	if p.Changes == 0 {
		_, err := fmt.Fprintln(out, "No changes."+p.notCompared())
		return err
	}

	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	slices.SortFunc(p.Entities, func(a, b plannedChange) int { return cmp.Compare(a.label(), b.label()) })

	noted := map[string]bool{}
	for _, c := range p.Entities {
		for i, f := range c.Fields {
			c.Fields[i] = f.withNames()
		}

		switch c.Operation {
		case history.Created:
			add("+ create %s", c.label())
			for _, f := range c.Fields {
				lines = append(lines, f.lines(string(f.After))...)
			}
		case history.Deleted:
			add("- delete %s", c.label())
		default:
			add("~ update %s", c.label())
			for _, f := range c.Fields {
				lines = append(lines, f.lines(fmt.Sprintf("%s -> %s", f.Before, f.After))...)
			}
		}

		for _, note := range c.Notes {
			if !noted[note] {
				add("    # %s", note)
			}
			noted[note] = true
		}
		if c.RevokedIn > 0 {
			add("    ! brings back access that was revoked in revision %d", c.RevokedIn)
		}
		for _, warning := range c.Warnings {
			add("    ! %s", warning)
		}
	}

	if more := p.Changes - len(p.Entities); more > 0 {
		add("... and %d more changes", more)
	}
	add("%d to create, %d to update, %d to delete.%s", p.Created, p.Updated, p.Deleted, p.notCompared())
	lines = append(lines, trafficLines(&p.Impact)...)
	lines = append(lines, p.Lockout.Lines(time.Now())...)
	lines = append(lines, p.Effect.lines()...)

	t := newTable(out, lines[0]) // it removes control characters
	for _, line := range lines[1:] {
		t.addRow(line)
	}
	return t.flush()
}

// trafficLines says how much traffic the affected routes had, and names the busiest.
func trafficLines(r *impact.Report) (lines []string) {
	minutes := r.WindowSeconds / 60
	if r.Uncounted > 0 {
		lines = append(lines, fmt.Sprintf("The affected routes received %d to %s in the last %d minutes; not every route is counted separately.",
			r.Requests, countRequests(r.Requests+r.Uncounted), minutes))
	} else if r.Requests > 0 {
		lines = append(lines, fmt.Sprintf("The affected routes received %s in the last %d minutes.", countRequests(r.Requests), minutes))
	}

	for _, route := range r.Routes[:min(len(r.Routes), maxImpactRoutes)] {
		if route.Requests == 0 {
			break
		}
		line := fmt.Sprintf("  %s: %s", cmp.Or(route.Name, route.ID), countRequests(route.Requests))
		if route.Operation == history.Deleted {
			line += " (this route is deleted)"
		}
		lines = append(lines, line)
	}
	return lines
}

func countRequests(n uint64) string {
	if n == 1 {
		return "1 request"
	}
	return fmt.Sprintf("%d requests", n)
}
