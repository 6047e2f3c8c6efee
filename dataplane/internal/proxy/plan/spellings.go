package plan

import (
	"regexp"
	"strings"

	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Spellings describes the condition of a guard, which runs if that holds in any reading of a request.
type Spellings struct {
	ReadsPath, ReadsMethod bool
	// Lower is the condition for a path in lower case: its own paths are in lower case too. So an exception for "/Public" holds there.
	// It is Instance.Condition itself unless those have capitals.
	Lower *condition.Condition
	// Paths are the texts that it compares the start of the path with.
	Paths []string
	// NamesHEAD is set if it tells HEAD from GET, and EndsWithSlash if one of its patterns ends with "/$".
	NamesHEAD, EndsWithSlash bool
}

// stringLiteral matches a string in either language of conditions. Its first group is set if a field of the path precedes it,
// and the second is the string with its quotes.
var stringLiteral = regexp.MustCompile(`(?s)(http\.path[\w.\[\]]*[\s()]*(?:==|!=|\^=|=\^|contains|~)?[\s\[]*r?)?` +
	`(r#".*?"#|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')`)

// spellingsOf returns Instance.Spellings.
func spellingsOf(i *Instance) *Spellings {
	source := i.Entity.Condition
	decides := (i.IsGuard || pluginset.Authenticates(i.Plugin)) && !i.Entity.LogOnly
	s := Spellings{ReadsPath: strings.Contains(source, "path"), ReadsMethod: strings.Contains(source, "method"), Lower: i.Condition}
	if !decides || (!s.ReadsPath && !s.ReadsMethod) {
		return nil
	}
	s.NamesHEAD = strings.Contains(source, "HEAD")
	s.EndsWithSlash = strings.Contains(source, "/$")

	lower := []byte(source)
	for _, at := range stringLiteral.FindAllStringSubmatchIndex(source, -1) {
		quoted := source[at[4]:at[5]]
		text := strings.Trim(strings.TrimPrefix(quoted, "r#"), `"'#^`)
		isPath := strings.HasPrefix(text, "/")
		if isPath {
			s.Paths = append(s.Paths, text)
		}
		if isPath || at[2] >= 0 {
			copy(lower[at[4]:], lowerPattern(quoted))
		}
	}

	if string(lower) != source {
		if compiled, err := condition.Compile(string(lower)); err == nil {
			s.Lower = compiled
		}
	}
	return &s
}
