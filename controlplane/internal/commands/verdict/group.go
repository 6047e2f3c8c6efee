package verdict

import (
	"regexp"
	"strings"
)

const (
	// alsoPrefix starts a line that lists further subjects of the warning above it.
	alsoPrefix = "  also: "
	// alsoWidth is the length in bytes at which such a list continues on the next line.
	alsoWidth = 120
)

var (
	// entityLine splits a line into an entity of a document, such as kong.yml:7: routes[0].plugins[1] "jq", the message,
	// and the entity that it is in, such as (in route "shop").
	entityLine = regexp.MustCompile(`^((?:.+?: )??\w+\[[\w-]+\]\S*(?: "(?:[^"\\]|\\.)*")?): (.+?)( \(in \w+ "(?:[^"\\]|\\.)*"\))?$`)
	severity   = regexp.MustCompile(`^(?:warning|error): `)
	// unlisted matches the suffix with which a control plane counts the similar warnings that it left out.
	unlisted = regexp.MustCompile(` \(and \d+ more like this\)$`)
)

// CutEntity splits a line that starts with an entity of a document.
func CutEntity(line string) (entity, message string, found bool) {
	parts := entityLine.FindStringSubmatch(line)
	if parts == nil {
		return "", "", false
	}
	return parts[1] + parts[3], parts[2], true
}

// repeatedWarning is the first line that has a message, and the subjects of the later ones.
type repeatedWarning struct {
	first    string
	others   []string
	unlisted string
}

// Group keeps the first of the lines "SUBJECT: MESSAGE" that have the same message, and lists the subjects of
// the others below it. A line may start with a severity. It reads only text, which every control plane sends.
func Group(lines []string) (grouped []string) {
	var warnings []*repeatedWarning
	byMessage := map[string]*repeatedWarning{}
	for _, line := range lines {
		prefix := severity.FindString(line)
		suffix := unlisted.FindString(line)
		text := strings.TrimSuffix(line[len(prefix):], suffix)

		subject, message, found := CutEntity(text)
		if !found {
			subject, message, found = strings.Cut(text, ": ")
		}

		w := byMessage[prefix+message]
		if w == nil || !found {
			w = &repeatedWarning{first: line}
			warnings = append(warnings, w)
			byMessage[prefix+message] = w
			continue
		}

		w.others = append(w.others, subject)
		w.unlisted += suffix
	}

	for _, w := range warnings {
		grouped = append(grouped, w.first)
		grouped = append(grouped, listSubjects(w.others)...)
		grouped[len(grouped)-1] += w.unlisted
	}
	return grouped
}

// listSubjects returns lines such as "  also: plugin jwt on route a, b, c".
func listSubjects(subjects []string) (lines []string) {
	for i, subject := range subjects {
		if i > 0 {
			longer := lines[len(lines)-1] + ", " + shorten(subject, subjects[i-1])
			if len(longer) <= alsoWidth {
				lines[len(lines)-1] = longer
				continue
			}
		}
		lines = append(lines, alsoPrefix+subject)
	}
	return lines
}

// shorten returns only the last word of a subject, if that is a plain name and the rest repeats the previous subject.
func shorten(subject, previous string) string {
	start := strings.LastIndexByte(subject, ' ') + 1
	repeats := subject[:start] == previous[:strings.LastIndexByte(previous, ' ')+1]
	if repeats && !strings.ContainsAny(subject[start:], `")]`) {
		return subject[start:]
	}
	return subject
}
