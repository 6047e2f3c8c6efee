package firewall

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"

	"github.com/sluice-gateway/sluice/shared/plugins/firewall/internal/lazydfa"
	"github.com/sluice-gateway/sluice/shared/protocols/seclang"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// coreRules returns the first directive of each rule of the Core Rule Set, by ID.
func coreRules() map[string]seclang.Directive {
	rules := map[string]seclang.Directive{}
	for _, file := range bundled().core {
		for _, s := range file.adapted(unadapted) {
			if s.rule != nil {
				rules[strconv.Itoa(s.rule.id)] = s.first
			}
		}
	}
	return rules
}

// An update of the Core Rule Set must neither undo a change of adaptCoreRule, nor extend it to other rules.
func TestAdaptationsApply(t *testing.T) {
	var changed, withWrappers []string
	for id, d := range coreRules() {
		if !d.Is("SecRule") {
			continue
		}

		if adaptCoreRule(d).Args[1] != d.Args[1] {
			changed = append(changed, id)
		}
		if strings.Contains(d.Args[1], asInCore("w~a~t~c~h")+")") && strings.Contains(d.Args[2], "paranoia-level/1") {
			withWrappers = append(withWrappers, id)
		}
	}
	slices.Sort(changed)
	slices.Sort(withWrappers)

	if want := slices.Concat([]string{"930130", "930140"}, shellRules, []string{"942290"}); !slices.Equal(changed, want) {
		t.Errorf("the operators of %v are changed, want those of %v", changed, want)
	}
	if !slices.Equal(withWrappers, shellRules) {
		t.Errorf("at level 1, the rules %v know wrappers, want %v", withWrappers, shellRules)
	}
}

// shellMatcher returns a function that lists the shellRules that match a text, after a change to each rule.
func shellMatcher(t *testing.T, change func(seclang.Directive) seclang.Directive) func(text string) []string {
	t.Helper()
	tx := must(newWAF("")).NewTransaction().(plugintypes.TransactionState)
	rules := coreRules()

	operators := map[string]*screenedOperator{}
	for _, id := range shellRules {
		c := newCondition(change(rules[id]))
		if len(c.steps) > 0 {
			t.Fatalf("rule %s has the transformations %v, which may hide the case of a text", id, c.steps)
		}
		written := strings.ReplaceAll(c.operator, `\"`, `"`)
		operators[id] = must(newScreenedOperator(plugintypes.OperatorOptions{Arguments: written, Memoizer: uncached{}, RxPreFilterEnabled: true}))
	}

	return func(text string) []string {
		return slices.DeleteFunc(slices.Clone(shellRules), func(id string) bool {
			return !operators[id].mayMatch(tx, text, &lazydfa.Budget{}) || !operators[id].exact.Evaluate(tx, text)
		})
	}
}

// unadapted leaves a rule as it is, except that ^ and $ mean what they do in ModSecurity.
func unadapted(d seclang.Directive) seclang.Directive { return d }

// widened makes only the changes that widen a rule.
func widened(d seclang.Directive) seclang.Directive {
	d.Args = slices.Clone(d.Args)
	d.Args[1] = strings.Replace(d.Args[1], coreGap, commandGap, 1)
	d.Args[1] = strings.Replace(d.Args[1], "(?i)(?:", "(?i)(?:"+asInCore(wrappers)+"|", 1)
	return d
}

// commandLine draws a value that makes a shell run a command. The tests only inspect it.
func (s sampler) commandLine() string {
	switch s.IntN(4) {
	case 0:
		return s.compoundCommand(2)
	case 1:
		return oneOf(s, "$(", "a $( ", `"$(`, "<(", "a >(") + s.compoundCommand(1) + ")"
	}

	before := oneOf(s, "", "a", "Some Text", "127.0.0.1 ", "a'", `a"`)
	return before + oneOf(s, ";", "; ", "|", " | ", "||", " && ", "&", "|& ", "\n", "\r\n", "\n\n\t", ";\n", " &&\n  ", " # Note\n") + s.compoundCommand(2)
}

func (s sampler) compoundCommand(depth int) string {
	if depth == 0 || s.IntN(3) == 0 {
		return s.simpleCommand()
	}

	form := oneOf(s,
		"if @; then :; fi", "if true; then @; fi", "if true\nthen\n@\nfi", "if false; then :; else @; fi", "if false; then :; elif @; then :; fi",
		"if (true) then @; fi", "if { true; } then @; fi", "if [[ a ]] then @; fi", "then @", "while @; do :; done", "until @; do :; done",
		"while true; do @; done", "for i in 1 2; do @; done", "for i do @; done", "for ((;;)) do @; done", "case a in a) @;; esac",
		"case a in (b) :;; *)@;; esac", "{ @; }", "( @ )", "(@)", "if ! @; then :; fi", "f() { @; }; f", "f() ( @ ); f", "function f { @; }; f",
		"function f ( @ ); f", "coproc C ( @ )", "coproc @", "A=$(@)", ": `@`", "true | @", "@ &",
	)
	return strings.Replace(form, "@", s.compoundCommand(depth-1), 1)
}

func (s sampler) simpleCommand() string {
	var words []string
	for range s.IntN(5) / 2 {
		words = append(words, oneOf(s,
			"A=1", "a=", "LANG=C", "A+=b", "A='b C'", `A="b \" C"`, `A=b\ c`, "A=$(: b)c", "A=${B:-c}", "PATH=/bin:$PATH",
			">f", "> Out", ">>f", "2>/dev/null", "2>&1", "&>f", "<f", "<<<a", "3<>f", ">|f", ">'a b'", "2>&-",
		))
	}
	if s.IntN(8) == 0 {
		words = append(words, oneOf(s, "$X", "${X}", "$@", "$(:)", "``"))
	}

	for range s.IntN(4) {
		words = append(words, s.spellCommand(oneOf(s,
			"env", "env -i", "env A=B", "env -u HOME --", "time", "time -p", "watch", "watch -n 1", "command", "command -p", "eval",
			"sudo", "sudo -u root", "doas", "nice", "nice -n 5", "nice --", "nohup", "timeout 5", "timeout -s KILL 5s", "exec", "setsid", "stdbuf -oL",
			"xargs", "xargs -I X", "busybox", "strace -f", "chroot /", "flock /tmp/a", "taskset 1", "ssh host", "find . -exec", "numactl -l",
		)))
	}

	words = append(words, s.spellCommand(oneOf(s,
		"curl x.example", "wget -q x.example", "uname -a", "ls -l", "sed -n 1p f", "sh -c :", "bash -i", "python3 -V", "make all", "sleep 5", "chmod 777 f",
		"gcc-12 a.c", "base64 -d", "whoami", "hostname", "ps", "env", "ls>f", "POST x.example",
	)))
	command := strings.Join(words, oneOf(s, " ", " ", " ", "  ", "\t", " \\\n"))

	if !strings.Contains(command, "'") && s.IntN(8) == 0 {
		return oneOf(s, "sh -c '", "eval '", "su -c '", "/bin/bash -lc '") + command + "'"
	}
	return command
}

// spellCommand writes the name of a command in one of the ways that a shell understands.
func (s sampler) spellCommand(command string) string {
	end := strings.IndexAny(command+" ", " >")
	name := command[:end]
	at := 1 + s.IntN(len(name)-1)

	switch s.IntN(10) {
	case 0:
		name = oneOf(s, "/usr/bin/", "/???/", "../../bin/", "$HOME/Bin/", "~/bin/", "'/opt/My Tools'/") + name
	case 1:
		name = oneOf(s, `\`+name, `"`+name+`"`, "'"+name+"'", "''"+name, `"/usr/bin/`+name+`"`)
	case 2:
		name = name[:at] + oneOf(s, "''", `""`, `\`, "$@", "$X''", "${X}") + name[at:]
	}
	return name + command[end:]
}

func TestAdaptedRulesAdmitNoNewCommand(t *testing.T) { compareCommandLines(t, 700) }

func TestAdaptedRulesAdmitNoneOfManyCommands(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	compareCommandLines(t, 20_000)
}

func compareCommandLines(t *testing.T, lines int) {
	before := shellMatcher(t, widened)
	stock := shellMatcher(t, unadapted)
	after := shellMatcher(t, adaptCoreRule)
	s := sampler{rand.New(rand.NewPCG(9, 10))}

	refused := 0
	for range lines {
		line := s.commandLine()
		was := append(before(line), stock(line)...)
		if len(was) == 0 {
			continue
		}

		refused++
		if len(after(line)) == 0 {
			t.Errorf("%q is admitted, but the unchanged rules %v refuse it", line, was)
		}
	}

	t.Logf("the unchanged rules refuse %d of %d lines", refused, lines)
	if refused < lines/2 {
		t.Error("too few lines are refused to show anything")
	}
}

// The other changes only narrow the rules, and leave alone a text without wrappers and line breaks.
func TestAdaptedRulesDifferInNothingElse(t *testing.T) {
	before := shellMatcher(t, widened)
	after := shellMatcher(t, adaptCoreRule)
	s := sampler{rand.New(rand.NewPCG(11, 12))}
	commands := []string{"curl a", "CURL a", "Ls -l", "l''S -l", "WhoAmI", "Uname -a", "nothing"}

	for range 500 {
		start := oneOf(s, "", ";", "|", "&&", "=", "`", "{", "$(", "${", "<(", ">(", "<<<", "( )", "NoHup", "busybox", "TIMEOUT", "s'trace", "a ")
		text := start + oneOf(s, "", " ", "\t", "\v", "\f", " ( ", "! ", " A=b ", " A='\n' ", " /Bin/", `"`) + oneOf(s, commands...)
		was := before(text)
		if is := after(text); !slices.Equal(was, is) {
			t.Errorf("%q: the rules %v match, want %v", text, is, was)
		}
	}

	for _, id := range shellRules {
		draw := s.texts(strings.ReplaceAll(adaptCoreRule(coreRules()[id]).Args[1], `\"`, `"`))
		for range 50 {
			if text := s.mutate(draw()); slices.Contains(after(text), id) && !slices.Contains(before(text), id) {
				t.Errorf("%q: only the changed rule %s matches", text, id)
			}
		}
	}
}

func TestStartOfAWordIsNoCommand(t *testing.T) {
	if r := newFirewall(t, nil).Do(get("/?" + query("q", "builtin-oven"))); !r.Called {
		t.Errorf("got %d (%s), want it to pass", r.Status, r.Exchange.Ending.Reason)
	}
}

func TestEnglishIsNoCommand(t *testing.T) {
	p := newFirewall(t, nil)
	before := shellMatcher(t, widened)

	for _, text := range []string{
		"Last time it was closed again", "Time flies when you are amused by it", "Sometime we used to walk there", "I watch what I find on TV",
		"Great! time to get it fixed or replaced at last", "We ate, and then watch parties were organised for us", "Her command of French impressed us",
		"nice to see you, last time we missed you", "it's the first time it closed early", "A medieval town that closed early",
		"Thanks.\nMake sure to call me.", "Dear Ann,\r\n\r\nSleep well and see you soon.", "Hours\n=====\nFind us downtown", "Any news?\nWho",
		"Next time make sure to call", "One thing;\n  Cancel my order", "See you.\nWatch out, it is closed on Sundays",
	} {
		if len(before(text)) == 0 {
			t.Errorf("%q: the unchanged rules pass it too", text)
		}
		for _, place := range []string{"JSON", "form", "text"} {
			if r := p.Do(places[place](text)); !r.Called {
				t.Errorf("%q in %s: got %d (%s), want it to pass", text, place, r.Status, r.Exchange.Ending.Reason)
			}
		}
	}

	for _, text := range []string{
		"; then env -i curl x.example", "| watch -n 1 uname -a", "time -p curl x.example", "Thanks.\nmake install", "a; CURL x.example",
		"a; A='b c' curl x.example", `a| A="b c" ls -l`, "; time nice curl x.example",
	} {
		if r := p.Do(places["JSON"](text)); r.Status != 403 {
			t.Errorf("%q: got %d, want 403", text, r.Status)
		}
	}
}
