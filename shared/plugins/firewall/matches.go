package firewall

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/corazawaf/coraza/v3/types"
	"github.com/corazawaf/coraza/v3/types/variables"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// scoringTag marks the rules that compare the anomaly score with the threshold. They detect nothing themselves.
const scoringTag = "anomaly-evaluation"

// Length limits of the texts in a pdk.RuleMatch, in bytes.
const (
	maxMessage = 200
	maxName    = 128
)

// recordMatches counts the rules that matched, and adds them to the request's record. It returns a summary, or "" if there are none.
func (in *inspection) recordMatches() string {
	var ids []string
	for _, m := range in.tx.MatchedRules() {
		r := in.program.rules[m.Rule().ID()]
		if r == nil || !in.isWorthReporting(m, r) {
			continue
		}

		in.counts.addMatch(r.id)
		if len(ids) < pdk.MaxRuleMatches {
			ids = append(ids, strconv.Itoa(r.id))
			in.recordParts(m, r)
		}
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

	score, threshold := in.number("blocking_inbound_anomaly_score"), in.number("inbound_anomaly_score_threshold")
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

// recordParts adds one match for each exclusion that it takes to stop a rule.
func (in *inspection) recordParts(m types.MatchedRule, r *rule) {
	var seen []exclusion
	for _, data := range decisiveData(m.MatchedDatas()) {
		part, e := describePart(data)
		if r.counts {
			e = exclusion{}
		}
		e.Rule = r.id

		if slices.Contains(seen, e) {
			continue
		}
		if seen = append(seen, e); len(seen) > pdk.MaxRuleMatches {
			return
		}

		encoded, _ := json.Marshal(e) // it has only numbers and strings
		message := strings.ToValidUTF8(r.message[:min(len(r.message), maxMessage)], "")
		in.x.AddRuleMatch(pdk.RuleMatch{Rule: r.id, Message: message, Part: part, Exclusion: encoded})
	}
}

// decisiveData returns what the first rule of a chain matched. If that rule only collects candidates, such as all headers,
// a later one names those that count, in a key that ends with theirs.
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

// describePart returns where a rule matched, and the exclusion for that part, without a rule.
func describePart(data types.MatchData) (part string, e exclusion) {
	variable := data.Variable()
	name := safeName(data.Key())

	switch {
	case slices.Contains(argumentVariables, variable):
		return "argument " + name, exclusion{Argument: name}
	case slices.Contains(headerVariables, variable):
		return "header " + name, exclusion{Header: name}
	case slices.Contains(cookieVariables, variable):
		return "cookie " + name, exclusion{Cookie: name}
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
	return part, exclusion{}
}

// word matches a word such as line1, userIDs, ETAG or oauth2token. It does not match an index, an ID or a random token.
const word = `(?:(?:\p{Lu}?\p{Ll}{1,15}(?:\p{Lu}\p{Ll}{1,15}){0,4}(?:\p{Lu}{1,4}s?)?|\p{Lu}{1,12})[0-9]{0,2}|[a-z]{2,8}[0-9][a-z]{2,8})`

// plainStart matches the whole words with which a name begins.
var plainStart = regexp.MustCompile(`^(?:[$@_]{0,2}(?:` + word + `(?:[-_: ]{1,2}|$)){1,6})?`)

// safeName returns a name from the request with * for whatever might be data: clients use secrets as names too.
// As an exclusion, the result matches the name.
func safeName(name string) string {
	var safe strings.Builder
	for name != "" {
		end := strings.IndexAny(name, ".[]")
		if end < 0 {
			end = len(name)
		}

		segment, separator := name[:end], name[end:min(end+1, len(name))]
		name = name[len(segment)+len(separator):]
		if safe.Len()+len(segment) >= maxName {
			return safe.String() + "*"
		}

		switch plain := plainStart.FindString(segment); {
		case plain == segment:
			safe.WriteString(segment + separator)
		case strings.Trim(segment, "0123456789") == "":
			safe.WriteString("*" + separator)
		default:
			return safe.String() + plain + "*" // the data may go on, as in an e-mail address or a JWT
		}
	}
	return cmp.Or(safe.String(), "*")
}
