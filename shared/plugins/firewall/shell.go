package firewall

import "strings"

// shellRules are the rules of paranoia level 1 that look for a Unix command. They take English for one in two ways:
//
//   - The wrappers "time", "watch", "command", "env" and "eval" count anywhere, so "Next time make sure" runs make.
//     Drop this change when they count only where a command can begin.
//   - They ignore case, so a line that begins with "Make sure" runs make. Drop this change when they no longer do.
var shellRules = []string{
	"932230", // short commands after a separator
	"932235", // longer commands after a separator
	"932250", // short commands, also at the start
	"932260", // longer commands, also at the start
	"932340", // commands without arguments
}

// These are parts of the patterns of shellRules, each of which is (?i)(?:starts)gap, followed by its commands.
const (
	// coreEvasion is what may stand between two letters of a command. The other parts have ~ in its place.
	coreEvasion = `[\"'\)\[\x5c]*(?:(?:(?:\|\||&&)[\s\x0b]*)?\$[!#\(\*\-0-9\?@_a-\{]*)?\x5c?`
	coreBlank   = `[\s\x0b]`
	coreStarts  = wrapperNames + `[\"']?(?:[\s\x0b]+-[^\s\x0b]+(?:[\s\x0b]+[^\s\x0b\-][^\s\x0b]*)?)*[\s\x0b\$&,<>\|]|` + coreLaunchers +
		`|[\n\r;=\x60\{]|` + coreOperators
	coreLaunchers = `(?:b~u~s~y~b~o~x|[ls]~t~r~a~c~e|n~o~h~u~p|t~i~m~e~o~u~t)[\"']?[\s\x0b\$&<>\|]`
	coreOperators = `(?:\|\|?|>\()/?|&&?|\$(?:\((?:[\(/]|[\s\x0b]*\))?|[\[\{])|<(?:\(/?|<<)|\([\s\x0b]*\)[\s\x0b\{]`
	coreGap       = `(?:[\t !]*\(+/)?[\t !\(]*(?:\$[0-9A-Z_a-z]+[\s\x0b][\t !\(]*)*` +
		`(?:[0-9A-Z_a-z]+=(?:[^\s\x0b=]*=){0,16}[^\s\x0b=]*[\s\x0b][\t !\(]*(?:\$[0-9A-Z_a-z]+[\s\x0b][\t !\(]*)*)*` +
		`(?:[\$\{][\t !\(]*(?:(?:[0-9A-Z_a-z]+=(?:[^\s\x0b=]*=){0,16}[^\s\x0b=]*|\$[0-9A-Z_a-z]+)[\s\x0b][\t !\(]*)*){0,8}` +
		`(?:[\"'\)-\+\--9\?A-\]_a-z][\"'-\+\--9\?A-\]_a-z]*/)?[\"'\x5c]*`
)

// These take the place of coreStarts other than line breaks.
const (
	wrapperNames = `(?:c~o~m~m~a~n~d|e~(?:n~v|v~a~l)|t~i~m~e|w~a~t~c~h)`
	// wrappers run a command among their arguments. The Core Rule Set looks only behind the options, and so misses ; time nice curl.
	wrappers    = wrapperNames + `~[\"']?[\s\x0b\$&\),<>\|].*`
	otherStarts = coreLaunchers + `|[;=\x60\{]|` + coreOperators
)

// commandGap is coreGap without its bounds, which only an engine that backtracks needs. It also has assignments whose value
// has blanks, without which ; A='a b' curl passes.
const commandGap = `(?:[\t !]*\(+/)?[\s\x0b]*(?:[!\$\(\{][\s\x0b]*|(?:[0-9A-Z_a-z]+=(?:[^\s\x0b]*|[\$<>].*|'[^']*'|\"[^\"]*\")|\$[0-9A-Z_a-z]+)[\s\x0b]+)*` +
	`[\s\x0b]*[\"']*(?:[\"'-\+\--9\?A-\]_a-z\|]+/)?[\"'\x5c]*`

// launchers are other programs that run their arguments, and that need no option for it. Behind one that is missing here,
// a wrapper does not count. The unchanged rules miss a command there too, if it has no wrapper.
const launchers = "bash builtin busybox chroot chrt dash docker doas echo exec flock ionice ksh kubectl ltrace nohup nsenter pkexec printf " +
	"runuser setarch setsid sh ssh stdbuf strace su sudo taskset timeout unbuffer unshare valgrind xargs zsh"

// commandPosition returns a pattern that ends where a shell expects the name of a command.
func commandPosition() string {
	const (
		word = `(?:[^\s'\x22\x5c]|\x5c.|'[^']*'|\x22(?:[^\x22\x5c]|\x5c.)*\x22)+`
		// The rest of a word may follow the = of an assignment, and the end of an expansion. {a,b} expands to a b.
		separator   = `(?:^|[\n\r;&|]|[$<>]\(|<<<|\]\]|\{(?:\S*,)?|[=\x60)}](?:` + word + `\s)?)`
		keyword     = `(?:if|then|elif|else|while|until|do|coproc|(?:for|select)\s+\w+\s+do)\b|(?:function|coproc)\s+\w+\s*\(`
		redirection = `\d*[<>][<>&|-]*\s*` + word + `\s`
		// A variable may be empty.
		filler = `[\s(!'\x22\x5c]|\$[\w@*]*|--\s`
		folder = word + `/|['\x22][^'\x22\n]*/`
	)

	// These two launchers are common in English, so they count only directly before the command.
	direct := quotable("nice trap") + `['\x22]*\s`
	before := `(?:` + filler + `|` + keyword + `|` + redirection + `|(?:` + folder + `)?` + direct + `)*`

	// Any program with an option, or with a variable in its name, may be a launcher too.
	launcher := quotable(launchers) + `['\x22]*[\s<>]|[^\sA-Z]+(?:[ \t]+[./~]\S*)*[ \t]+['\x22]?--?\w|[a-z][a-z'\x22\x5c]*\$`

	return separator + before + `(?:(?:` + folder + `)['\x22\x5c]*)?(?:(?:` + launcher + `).*)?`
}

// quotable returns a pattern for some names, within which there may be quotes.
func quotable(names string) string {
	var patterns []string
	for name := range strings.FieldsSeq(names) {
		patterns = append(patterns, strings.Join(strings.Split(name, ""), `['\x22\x5c]*`))
	}
	return "(?:" + strings.Join(patterns, "|") + ")"
}

// adaptShellOperator changes the operator of one of shellRules. A wrapper counts only in lower case and where a command can begin,
// and a command after a line break only in lower case. A pattern of another form stays as it is.
func adaptShellOperator(operator string) string {
	// Some rules list a backslash at the start among the operators.
	ordered := operator
	if before, after, found := strings.Cut(operator, `|&&?|^\x5c|`); found {
		ordered = strings.Replace(before, "(?i)(?:", `(?i)(?:^\x5c|`, 1) + `|&&?|` + after
	}

	head, commands, found := strings.Cut(ordered, asInCore(coreStarts+")"+coreGap))
	atStart, isKnown := strings.CutPrefix(head, "@rx (?i)(?:")
	if !found || !isKnown || (atStart != "" && !strings.HasPrefix(atStart, "^")) {
		return operator
	}

	// A variable within a name may still have capitals. The gap lists both cases.
	anyCase := "(?i:" + coreEvasion + ")"
	wrapped := commandPosition() + strings.ReplaceAll(wrappers, "~", anyCase)
	afterBreak := `[\n\r]` + commandGap + strings.ReplaceAll(commands, coreEvasion, anyCase)
	onSameLine := "(?i:" + atStart + asInCore(otherStarts) + ")" + strings.ReplaceAll(commandGap, coreBlank, `[ \t\f\x0b]`)

	return "@rx " + afterBreak + "|(?:" + wrapped + "|" + onSameLine + ")(?i:" + commands + ")"
}

// asInCore returns a part of a pattern as the Core Rule Set writes it.
func asInCore(part string) string {
	return strings.NewReplacer("~", coreEvasion, `\x60`, "`").Replace(part)
}
