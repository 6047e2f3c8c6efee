package plan

import (
	"cmp"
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
	// Paths are the texts that it may compare the start of the path with, and Suffixes those for its end.
	Paths, Suffixes []string
	// NamesHEAD is set if it tells HEAD from GET, and EndsWithSlash if one of its patterns ends with "/$".
	NamesHEAD, EndsWithSlash bool
	// RefusesByCase is set for a termination with a pattern such as "[A-Z]", which is about the case itself.
	// Lower would refuse what it means to leave.
	RefusesByCase bool
}

var (
	// token matches a string in either language of conditions, with its quotes, or an operator that ends a comparison.
	token = regexp.MustCompile(`(?s)r#".*?"#|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|&&|\|\||\?`)
	// field matches the start of a field's name. Its group is set for those of the path.
	field = regexp.MustCompile(`\b(?:(http\.path)|(?:http|net|tls|kong|consumer\w*|route|service|principal|access_token)\.)`)
	// suffixTest matches the end of the text before a suffix.
	suffixTest = regexp.MustCompile(`(?:endsWith\(|=\^)\s*$`)
)

// conditionText is a string in a condition, at source[start:end].
type conditionText struct {
	start, end int
	reads      fieldKinds
}

// fieldKinds are the fields of a comparison. One without a field continues the one before it.
type fieldKinds struct{ path, others bool }

func textsOf(source string) (texts []conditionText) {
	var reads, earlier fieldKinds
	first := 0 // the index of the comparison's first text
	position := 0
	for _, at := range append(token.FindAllStringIndex(source, -1), []int{len(source), len(source)}) {
		for _, name := range field.FindAllStringSubmatch(source[position:at[0]], -1) {
			reads.path = reads.path || name[1] != ""
			reads.others = reads.others || name[1] == ""
		}
		position = at[1]
		if strings.ContainsAny(source[at[0]:at[1]], `"'`) {
			texts = append(texts, conditionText{start: at[0], end: at[1]})
			continue
		}

		earlier = cmp.Or(reads, earlier)
		for ; first < len(texts); first++ {
			texts[first].reads = earlier
		}
		reads = fieldKinds{}
	}
	return texts
}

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
	for _, at := range textsOf(source) {
		quoted := source[at.start:at.end]
		text := strings.Trim(strings.TrimPrefix(quoted, "r#"), `"'#^`)
		isPath := strings.HasPrefix(text, "/") && (at.reads.path || !at.reads.others)
		if !isPath && at.reads != (fieldKinds{path: true}) {
			continue
		}

		if isPath {
			s.Paths = append(s.Paths, text)
		}
		if suffixTest.MatchString(source[:at.start]) {
			s.Suffixes = append(s.Suffixes, text)
		}
		onlyCapitals := strings.Contains(text, "A-Z") && !strings.Contains(text, "a-z")
		s.RefusesByCase = s.RefusesByCase || (onlyCapitals && i.Plugin.Traits.EndsRequests)
		copy(lower[at.start:], lowerPattern(quoted))
	}

	if string(lower) != source {
		if compiled, err := condition.Compile(string(lower)); err == nil {
			s.Lower = compiled
		}
	}
	return &s
}
