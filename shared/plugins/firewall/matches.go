package firewall

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/corazawaf/coraza/v3/types"
	"github.com/corazawaf/coraza/v3/types/variables"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// scoringTag marks the rules that compare the anomaly score with the threshold. They detect nothing themselves.
const scoringTag = "anomaly-evaluation"

// shellTag marks the rules for the commands of Unix and Windows. Unlike attack-rce, it does not cover those for Log4j and Node.js.
const shellTag = "language-shell"

// maxMessage is the length limit of a rule's message in a pdk.RuleMatch, in bytes.
const maxMessage = 200

// maxCandidates bounds the matches from which those of a record are chosen.
const maxCandidates = 10 * pdk.MaxRuleMatches

// recordMatches counts the rules that matched, and adds them to the request's record. It returns a summary, or "" if there are none.
func (in *inspection) recordMatches() string {
	var ids []string
	var matches []pdk.RuleMatch
	for _, m := range in.tx.MatchedRules() {
		r := in.program.rules[m.Rule().ID()]
		if r == nil || !in.isWorthReporting(m, r) {
			continue
		}

		in.counts.addMatch(r.id)
		if len(ids) < pdk.MaxRuleMatches {
			ids = append(ids, strconv.Itoa(r.id))
		}
		if len(matches) < maxCandidates {
			matches = append(matches, in.describeMatches(m, r)...)
		}
	}
	for _, m := range newExclusionsFirst(matches) {
		in.x.AddRuleMatch(m)
	}

	var summary string
	switch len(ids) {
	case 0:
		return ""
	case 1:
		summary = "rule " + ids[0] + " matched"
	default:
		summary = "rules " + strings.Join(ids, ", ") + " matched"
	}

	score := in.number("blocking_inbound_anomaly_score")
	threshold := in.number("inbound_anomaly_score_threshold")
	if score > 0 {
		summary += ": anomaly score " + strconv.Itoa(score) + ", threshold " + strconv.Itoa(threshold)
	}
	return summary
}

func (in *inspection) isWorthReporting(m types.MatchedRule, r *rule) bool {
	if slices.Contains(r.tags, scoringTag) {
		return false
	}
	verdict := in.tx.Interruption()
	return m.(interface{ Log() bool }).Log() || (verdict != nil && verdict.RuleID == r.id)
}

// number returns a variable of TX, or 0.
func (in *inspection) number(name string) (n int) {
	if values := in.tx.Variables().TX().Get(name); len(values) > 0 {
		n, _ = strconv.Atoi(values[0])
	}
	return n
}

// newExclusionsFirst moves the matches that repeat an exclusion to the end, where a full record leaves them out.
func newExclusionsFirst(matches []pdk.RuleMatch) []pdk.RuleMatch {
	var first, repeated []pdk.RuleMatch
	for _, m := range matches {
		if slices.ContainsFunc(first, func(f pdk.RuleMatch) bool { return bytes.Equal(f.Exclusion, m.Exclusion) }) {
			repeated = append(repeated, m)
		} else {
			first = append(first, m)
		}
	}
	return append(first, repeated...)
}

// describeMatches returns one match for each exclusion that it takes to stop a rule.
func (in *inspection) describeMatches(m types.MatchedRule, r *rule) (matches []pdk.RuleMatch) {
	message := strings.ToValidUTF8(r.message[:min(len(r.message), maxMessage)], "")

	var seen []exclusion
	for _, data := range decisiveData(m.MatchedDatas()) {
		part, e, isNarrow := describePart(data)
		if r.counts || e == (exclusion{}) {
			e = exclusion{}
			e.Path, isNarrow = safePath(in.path)
			isNarrow = isNarrow && !isAmbiguous(in.path)
		}
		e.Rule = r.id

		if slices.Contains(seen, e) {
			continue
		}
		seen = append(seen, e)
		if len(seen) > pdk.MaxRuleMatches {
			break
		}

		match := pdk.RuleMatch{Rule: r.id, Message: message, Part: part}
		if isNarrow {
			match.Exclusion, match.RuleExclusion = offer(e, r)
		}
		matches = append(matches, match)
	}
	return matches
}

// offer returns the exclusion to try first and, for an argument, that of the rule alone. They differ only for the shell's rules,
// because a text that matches one of those soon matches the others.
func offer(e exclusion, r *rule) (first, ruleAlone json.RawMessage) {
	ruleAlone, _ = json.Marshal(e) // it has only numbers and strings
	switch {
	case e.Argument == "":
		return ruleAlone, nil
	case !slices.Contains(r.tags, shellTag):
		return ruleAlone, ruleAlone
	}

	first, _ = json.Marshal(exclusion{Tag: shellTag, Argument: e.Argument})
	return first, ruleAlone
}

// decisiveData returns what the first rule of a chain matched. That rule may only collect candidates, such as all headers.
// The result is then narrowed to the candidates whose key is a suffix of a key that the last rule matched.
func decisiveData(all []types.MatchData) []types.MatchData {
	linksAt := slices.IndexFunc(all, func(d types.MatchData) bool { return d.ChainLevel() > 0 })
	if linksAt < 0 {
		return all
	}

	first := all[:linksAt]
	lastLevel := all[len(all)-1].ChainLevel()
	last := all[slices.IndexFunc(all, func(d types.MatchData) bool { return d.ChainLevel() == lastLevel }):]

	var named []types.MatchData
	for _, link := range last[:min(len(last), pdk.MaxRuleMatches)] {
		key := strings.ToLower(link.Key())
		isNamed := func(d types.MatchData) bool { return d.Key() != "" && strings.HasSuffix(key, strings.ToLower(d.Key())) }
		if i := slices.IndexFunc(first, isNamed); i >= 0 {
			named = append(named, first[i])
		}
	}

	if len(named) == 0 {
		return first
	}
	return named
}

// describePart returns where a rule matched, and the exclusion for that part if it has a name. See safeName for isNarrow.
func describePart(data types.MatchData) (part string, e exclusion, isNarrow bool) {
	variable := data.Variable()
	name, isNarrow := safeName(data.Key())

	switch {
	case slices.Contains(argumentVariables, variable):
		return "argument " + name, exclusion{Argument: name}, isNarrow
	case slices.Contains(headerVariables, variable):
		return "header " + name, exclusion{Header: name}, isNarrow
	case slices.Contains(cookieVariables, variable):
		return "cookie " + name, exclusion{Cookie: name}, isNarrow
	}

	switch variable {
	case variables.RequestMethod:
		part = "method"
	case variables.RequestURI, variables.RequestURIRaw, variables.RequestLine, variables.QueryString:
		part = "URL"
	case variables.RequestFilename, variables.RequestBasename, variables.PathInfo:
		part = "path"
	case variables.RequestBody, variables.XML, variables.RequestXML:
		part = "body"
	case variables.Files, variables.FilesNames, variables.MultipartFilename:
		part = "file name"
	case variables.RemoteAddr:
		part = "client address"
	default:
		part = "request"
	}
	return part, exclusion{}, false
}
