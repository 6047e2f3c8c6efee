package pdk

import "encoding/json"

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
	// Exclusion is the JSON object that stops this match, as an entry of the plugin's config.exclusions.
	Exclusion json.RawMessage `json:"exclusion"`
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
