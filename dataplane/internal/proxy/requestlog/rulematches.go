package requestlog

import (
	"encoding/json"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// RuleMatches is a list of pdk.RuleMatch with one JSON object on each line. As text, it shares the memory and
// the size limit of its record's other strings.
type RuleMatches string

// EncodeRuleMatches returns the matches for a record. It leaves out one whose exclusion is not JSON.
func EncodeRuleMatches(matches []pdk.RuleMatch) RuleMatches {
	var lines []byte
	for i := range matches {
		line, err := pdk.EncodeJSON(&matches[i])
		if err != nil {
			continue
		}
		lines = append(lines, line...)
		lines = append(lines, '\n')
	}
	return RuleMatches(lines)
}

// cut returns the first matches that fit in limit bytes.
func (m RuleMatches) cut(limit int) RuleMatches {
	start := m[:min(len(m), limit)]
	return start[:strings.LastIndexByte(string(start), '\n')+1]
}

func (m RuleMatches) list() (objects []json.RawMessage) {
	for line := range strings.Lines(string(m)) {
		objects = append(objects, json.RawMessage(line))
	}
	return objects
}
