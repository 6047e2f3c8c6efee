package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// verb is one thing that the program does.
type verb struct {
	// words name it, such as "token create".
	words string
	// args are the names of its arguments; one that ends in ... takes the rest.
	args []string
	// about is one line for the list of commands, help is what --help says besides.
	about, help string
	// flags adds the command's own flags; nil adds none.
	flags func(*flag.FlagSet)
	run   func(ctx context.Context, c *call) error
}

// call is a verb with what it was given.
type call struct {
	o         Options
	s         *settings.Settings
	args      []string
	flags     *flag.FlagSet
	out, errs io.Writer
}

// plane returns the options of the control plane that the command addresses.
func (c *call) plane() controlplane.Options {
	return controlplane.Options{Settings: c.s, Registry: c.o.Registry}
}

// is tells whether a flag that takes no value was given.
func (c *call) is(name string) bool { return c.flags.Lookup(name).Value.String() == "true" }

// text of a flag.
func (c *call) text(name string) string { return c.flags.Lookup(name).Value.String() }

// usageError is a mistake in the words of the command line.
type usageError struct{ message string }

func (e *usageError) Error() string { return e.message }

// Exit codes.
const (
	exitFailed = 1
	exitUsage  = 2
	exitFound  = 3 // verify or migrate found problems
)

// find returns the command that words begin with, and the rest of them.
func find(words []string) (*verb, []string, error) {
	if len(words) == 0 {
		return &commands[0], nil, nil
	}
	var best *verb
	var size int
	var below []string
	for i := range commands {
		name := strings.Fields(commands[i].words)
		if len(words) >= len(name) && len(name) > size && slices.Equal(words[:len(name)], name) {
			best, size = &commands[i], len(name)
		}
		if len(name) > 1 && name[0] == words[0] {
			below = append(below, commands[i].words)
		}
	}
	// A word more than "nodes" is a command below it, or wrong.
	if len(below) > 0 && size < 2 && (best == nil || len(words) > 1 && !strings.HasPrefix(words[1], "-")) {
		if best != nil {
			below = slices.Insert(below, 0, best.words)
		}
		return nil, nil, &usageError{fmt.Sprintf("%s: expected one of: %s", words[0], strings.Join(below, ", "))}
	}
	if best != nil {
		return best, words[size:], nil
	}
	return nil, nil, &usageError{fmt.Sprintf("unknown command %q; --help lists the commands", words[0])}
}

// parse reads flags and arguments, which may be mixed.
func (c *verb) parse(words []string) (args []string, flags *flag.FlagSet, err error) {
	flags = flag.NewFlagSet(c.words, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	if c.flags != nil {
		c.flags(flags)
	}
	for {
		err := flags.Parse(words)
		if errors.Is(err, flag.ErrHelp) {
			return nil, nil, flag.ErrHelp
		}
		if err != nil {
			return nil, nil, &usageError{fmt.Sprintf("%s: %v", c.words, err)}
		}
		if flags.NArg() == 0 {
			break
		}
		args, words = append(args, flags.Arg(0)), flags.Args()[1:]
	}
	if slices.Contains(args, "") { // a variable of a script that was not set
		return nil, nil, &usageError{c.words + ": an argument is empty"}
	}
	for i, name := range c.args {
		if strings.HasSuffix(name, "...") {
			return args, flags, nil
		}
		if len(args) <= i {
			return nil, nil, &usageError{fmt.Sprintf("%s: %s is missing", c.words, name)}
		}
	}
	if len(args) > len(c.args) {
		return nil, nil, &usageError{fmt.Sprintf("%s: unexpected argument %q", c.words, args[len(c.args)])}
	}
	return args, flags, nil
}

// usage is what --help of a command says.
func (c *verb) usage(name string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: %s %s", name, c.synopsis())
	flags := flag.NewFlagSet(c.words, flag.ContinueOnError)
	if c.flags != nil {
		c.flags(flags)
		b.WriteString(" [FLAGS]")
	}
	fmt.Fprintf(&b, "\n\n%s.\n", strings.ToUpper(c.about[:1])+c.about[1:])
	if c.help != "" {
		fmt.Fprintf(&b, "\n%s\n", strings.TrimSpace(c.help))
	}
	if c.flags != nil {
		b.WriteString("\nFlags:\n")
		flags.VisitAll(func(f *flag.Flag) {
			value, text := flag.UnquoteUsage(f)
			fmt.Fprintf(&b, "  --%-20s %s\n", strings.TrimSpace(f.Name+" "+value), text)
		})
	}
	if c.words == "start" {
		fmt.Fprintf(&b, "\nRun \"%s config\" to list the settings; pass each as --SETTING VALUE.\n", name)
	} else {
		b.WriteString("\nPass the same settings (-c, --prefix) that the control plane runs with.\n")
	}
	return b.String()
}

func (c *verb) synopsis() string {
	return strings.Join(append([]string{c.words}, c.args...), " ")
}

// group is what --help says of a word that only begins commands, such as "token"; "" for
// any other words.
func group(words []string) string {
	if len(words) != 2 || words[1] != "--help" && words[1] != "-h" {
		return ""
	}
	var b strings.Builder
	for i := range commands {
		switch name, rest, _ := strings.Cut(commands[i].words, " "); {
		case name != words[0]:
		case rest == "":
			return "" // it is a command itself
		default:
			commands[i].line(&b)
		}
	}
	return b.String()
}

func (c *verb) line(b *strings.Builder) { fmt.Fprintf(b, "  %-32s %s\n", c.synopsis(), c.about) }

// Commands lists the commands for --help, one per line.
func Commands() string {
	var b strings.Builder
	for i := range commands {
		commands[i].line(&b)
	}
	return b.String()
}

// flagNames are the flags of all commands, which are no settings.
func flagNames() []string {
	names := []string{"help", "h"}
	for i := range commands {
		if commands[i].flags == nil {
			continue
		}
		set := flag.NewFlagSet("", flag.ContinueOnError)
		commands[i].flags(set)
		set.VisitAll(func(f *flag.Flag) { names = append(names, strings.ReplaceAll(f.Name, "-", "_")) })
	}
	return names
}
