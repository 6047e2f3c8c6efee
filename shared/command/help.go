package command

import (
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/settings"
)

// Help returns the text of --help: the commands, the examples (arguments only) and the common flags.
func Help(program, commands string, examples ...string) string {
	return programHelp(program, "Commands:\n"+commands, examples)
}

func programHelp(program, commands string, examples []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: %s [COMMAND] [-c FILE] [--SETTING VALUE ...]\n\n%s\nExamples:\n", program, commands)
	for _, example := range examples {
		fmt.Fprintf(&b, "  %s %s\n", program, example)
	}
	fmt.Fprintf(&b, `
Flags:
  -c, --conf FILE   settings file (default: %s)
  -p, --prefix DIR  working directory
  -v, --version     print the version
  -h, --help        print this help

Run "%s config" to list all settings. Their precedence, from lowest to highest:
defaults, the settings file, KONG_<SETTING>, SLUICE_<SETTING>, flags.
`, strings.Join(settings.Options{AsKong: invokedAs("kong")}.DefaultFiles(), ", then "), program)
	return b.String()
}

// Summaries lists the commands, one per line.
func (p *Program) Summaries() string { return summaries(p.allCommands()) }

func summaries(commands []Command) string {
	var b strings.Builder
	for _, c := range commands {
		fmt.Fprintf(&b, "  %-35s %s\n", c.synopsis(), c.Summary)
	}
	return b.String()
}

func (c *Command) synopsis() string {
	return strings.Join(append([]string{c.Name}, c.Args...), " ")
}

// printHelp describes the command or the group of commands in words, or else the whole program.
func (p *Program) printHelp(words []string) error {
	if len(words) == 0 {
		_, err := io.WriteString(p.Stdout, programHelp(p.Name, groupedSummaries(p.allCommands()), p.Examples)+ExitCodes+moreExitCodes)
		return err
	}
	c, _, err := p.find(words)
	subcommands := slices.DeleteFunc(p.group(words[0]), func(c Command) bool { return len(words) > 1 || c.Name == words[0] })
	if err != nil && len(subcommands) == 0 {
		return err
	}
	var parts []string
	if c != nil {
		parts = append(parts, c.usage(p.Name))
	}
	if len(subcommands) > 0 {
		parts = append(parts, "Commands (each has --help):\n"+summaries(subcommands))
	}
	_, err = io.WriteString(p.Stdout, strings.Join(parts, "\n"))
	return err
}

// usage returns the command's --help text.
func (c *Command) usage(program string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: %s %s", program, c.synopsis())
	if len(c.flagNames()) > 0 {
		b.WriteString(" [FLAGS]")
	}
	fmt.Fprintf(&b, "\n\n%s.\n", strings.ToUpper(c.Summary[:1])+c.Summary[1:])
	if c.Help != "" {
		fmt.Fprintf(&b, "\n%s\n", strings.TrimSpace(c.Help))
	}
	if len(c.flagNames()) > 0 {
		b.WriteString("\nFlags:\n")
		c.flagSet().VisitAll(func(f *flag.Flag) {
			value, text := flag.UnquoteUsage(f)
			fmt.Fprintf(&b, "  %-22s %s\n", strings.TrimSpace(withDashes(f.Name)+" "+value), text)
		})
	}
	switch {
	case c.Name == "start":
		fmt.Fprintf(&b, "\nRun \"%s config\" to list the settings; pass each as --SETTING VALUE.\n", program)
	case !c.NoSettings:
		b.WriteString("\nPass the same settings (-c, --prefix) as to start.\n")
	}
	return b.String()
}
