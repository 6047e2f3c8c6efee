package pdk

import (
	"bytes"
	"encoding/json"
)

// MaxRuleMatches is the number of matches that are kept for one request.
//
// For bundled plugins.
const MaxRuleMatches = 10

// RuleMatch tells operators that a firewall's rule matched a request. Like a reason, it quotes no value of the request.
// It must not refer to the request's memory, and its fields together take less than 1 KiB.
//
// For bundled plugins.
type RuleMatch struct {
	// Rule is the rule's ID, and Message says what it detects.
	Rule    int    `json:"rule"`
	Message string `json:"message"`
	// Part is where the rule matched, such as "argument json.items.*.note" or "header Referer".
	Part string `json:"part"`
	// Exclusion is the JSON object that stops this match, as an entry of the plugin's config.exclusions. For an
	// argument, that of a shell's rule covers them all. It is nil if any exclusion would cover much more than that part.
	Exclusion json.RawMessage `json:"exclusion"`
	// RuleExclusion is the one for this rule alone, if the part is an argument. It may equal Exclusion.
	RuleExclusion json.RawMessage `json:"rule_exclusion,omitempty"`
}

// Advice returns the lines that show an operator the match's exclusions. They stay JSON, which is also YAML.
func (m *RuleMatch) Advice() []string {
	if len(m.Exclusion) == 0 || string(m.Exclusion) == "null" {
		return []string{"no exclusion is offered, because it would need a wildcard for the whole name"}
	}

	lines := []string{"exclusion: " + string(m.Exclusion)}
	if len(m.RuleExclusion) > 0 && !bytes.Equal(m.RuleExclusion, m.Exclusion) {
		lines = append(lines, "for this rule alone: "+string(m.RuleExclusion))
	}
	return lines
}

// AddRuleMatch adds a match to the request's record, unless it has [MaxRuleMatches]. A request that succeeds has no record.
//
// For bundled plugins.
func (x *Exchange) AddRuleMatch(m RuleMatch) {
	if len(x.ruleMatches) < MaxRuleMatches {
		x.ruleMatches = append(x.ruleMatches, m)
	}
}

// RuleMatches returns what [Exchange.AddRuleMatch] has added. The result stays valid after the exchange.
//
// For the host.
func (x *Exchange) RuleMatches() []RuleMatch { return x.ruleMatches }
