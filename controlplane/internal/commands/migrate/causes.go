package migrate

import (
	"fmt"
	"regexp"
	"slices"
)

// shownPerCause is the number of entities that the report names for one cause.
const shownPerCause = 3

// entityError splits a line into the entity, such as kong.yml:7: routes[0].plugins[1] "jq", and the cause.
var entityError = regexp.MustCompile(`^((?:.+?: )??\w+\[[\w-]+\]\S*(?: "(?:[^"\\]|\\.)*")?): (.+)$`)

// groupByCause merges the lines that have the same cause, and puts the most frequent cause first.
func groupByCause(lines []string) (grouped []string) {
	var causes, others []string
	entities := map[string][]string{}
	for _, line := range lines {
		parts := entityError.FindStringSubmatch(line)
		if parts == nil {
			others = append(others, line)
			continue
		}
		cause := parts[2]
		if entities[cause] == nil {
			causes = append(causes, cause)
		}
		entities[cause] = append(entities[cause], parts[1])
	}
	slices.SortStableFunc(causes, func(a, b string) int { return len(entities[b]) - len(entities[a]) })
	for _, cause := range causes {
		grouped = append(grouped, describeCause(cause, entities[cause])...)
	}
	return append(grouped, others...)
}

func describeCause(cause string, entities []string) []string {
	if len(entities) == 1 {
		return []string{entities[0] + ": " + cause}
	}
	lines := []string{fmt.Sprintf("%d entities: %s", len(entities), cause)}
	for i, name := range entities {
		if i == shownPerCause {
			return append(lines, fmt.Sprintf("  and %d more; --all-errors lists them", len(entities)-i))
		}
		lines = append(lines, "  "+name)
	}
	return lines
}

func (o *Options) printErrors(lines []string) {
	if !o.AllErrors {
		lines = groupByCause(lines)
	}
	printSection(o.Report, "Errors", lines)
}
