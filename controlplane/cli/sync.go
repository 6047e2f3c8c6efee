package cli

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout"
	"github.com/sluice-gateway/sluice/shared/process/command"
)

const filesHelp = `FILE is YAML or JSON with decK's templates, a folder of such files, or "-" for standard input. The files
are the whole workspace, or the part of it that has all of _info.select_tags.`

// useFileFlag is the hint for the flags with which decK names files.
const useFileFlag = "name the file with -f FILE"

var diffCommand = clientCommand(command.Command{
	Name:       "diff",
	Args:       []string{"FILE", "[FILE]..."},
	Summary:    "show what apply would change, and the traffic affected",
	Help:       filesHelp,
	Group:      command.GroupConfiguration,
	Everyday:   true,
	Reads:      command.DeclarativeFile,
	SuggestFor: []string{"plan"},
	FlagHints:  map[string]string{"s": useFileFlag, "state": useFileFlag},
	Flags: func(f *flag.FlagSet) {
		f.Bool("exit-code", false, "exit with 3 if there is a difference")
		addEffectFlag(f)
		addSyncFlags(f)
	},
}, func(ctx context.Context, c *command.Invocation, client *local.Client) error {
	s := newSync(c, client)
	s.Effect = wantsEffect(c)
	changes, err := s.Diff(ctx)
	if err == nil && changes > 0 && c.Bool("exit-code") {
		return command.WithExitCode(errors.New("the gateway differs from the files"), command.ExitProblemsFound)
	}
	return err
})

var applyCommand = clientCommand(command.Command{
	Name:       "apply",
	Args:       []string{"FILE", "[FILE]..."},
	Summary:    "make the gateway match files, deletions included",
	Group:      command.GroupConfiguration,
	Everyday:   true,
	Reads:      command.DeclarativeFile,
	SuggestFor: []string{"sync", "deploy"},
	FlagHints:  map[string]string{"dry-run": `"diff" shows what apply would change`, "s": useFileFlag, "state": useFileFlag},
	Help: filesHelp + `
Shows the diff, asks, and writes one revision. Fails if that scope has changed since the diff, or if a
connected data plane does not apply the revision.`,
	Flags: func(f *flag.FlagSet) {
		addApplyFlags(f)
		f.Bool("watch", false, "apply again whenever a file is saved")
		f.Bool("rollout", false, "stage the change; exit with 1 if it pauses or is rolled back")
		f.String("stages", "25", "with --rollout, `PERCENTAGES` of the data planes, such as 10,50 (default 25)")
		f.Duration("bake", time.Minute, "with --rollout, `TIME` to observe each stage (default 1m)")
		addSyncFlags(f)
	},
}, runApply)

var dumpCommand = clientCommand(command.Command{
	Name:       "dump",
	Args:       []string{"[FILE]"},
	Summary:    "write the configuration as a minimal file",
	Group:      command.GroupConfiguration,
	Everyday:   true,
	SuggestFor: []string{"export"},
	FlagHints:  map[string]string{"o": useFileFlag, "output": useFileFlag, "output-file": useFileFlag},
	Help:       `Writes to standard output, or to FILE, which must not exist. The output contains credentials.`,
	Flags: func(f *flag.FlagSet) {
		f.Bool("no-ids", false, "omit IDs, for another gateway that should keep its own")
		addSyncFlags(f)
	},
}, func(ctx context.Context, c *command.Invocation, client *local.Client) error {
	return newSync(c, client).Dump(ctx, c.Arg(0, "-"), c.Bool("no-ids"))
})

func addSyncFlags(f *flag.FlagSet) {
	addWorkspaceFlag(f)
	f.Var(new(repeatedFlag), "select-tag", "only entities with this `TAG`; repeatable")
	f.Bool("skip-consumers", false, "leave out consumers and their groups, with their credentials and plugins")
	f.Bool("json", false, "write JSON")
}

func newSync(c *command.Invocation, client *local.Client) ops.Sync {
	tags := *c.Flags.Lookup("select-tag").Value.(*repeatedFlag)
	return ops.Sync{Client: client, Paths: c.Args, Tags: tags, SkipConsumers: c.Bool("skip-consumers"), JSON: c.Bool("json"), Out: c.Stdout, Messages: c.Stderr}
}

func addEffectFlag(f *flag.FlagSet) {
	f.Bool("effect", false, "show where a request of each affected route goes (default: on a terminal and with --json)")
}

func wantsEffect(c *command.Invocation) bool {
	wanted := c.Bool("json") || isTerminal(c.Stdout)
	c.Flags.Visit(func(f *flag.Flag) {
		if f.Name == "effect" {
			wanted = c.Bool("effect")
		}
	})
	return wanted
}

func addApplyFlags(f *flag.FlagSet) {
	addEffectFlag(f)
	f.Bool("yes", false, "do not ask")
	addWaitTimeoutFlag(f)
}

func addWaitTimeoutFlag(f *flag.FlagSet) {
	f.Duration("wait-timeout", time.Minute, "`TIME` to wait for the data planes, up to 10m (default 1m)")
}

func waitTimeout(c *command.Invocation) (time.Duration, error) {
	timeout, _ := time.ParseDuration(c.Flag("wait-timeout")) // the flag has parsed it
	if timeout <= 0 || timeout > 10*time.Minute {
		return 0, errors.New("--wait-timeout: expected more than 0 and at most 10m")
	}
	return timeout, nil
}

// newApply reads the flags of addApplyFlags.
func newApply(c *command.Invocation, s ops.Sync) (a ops.Apply, err error) {
	a.Sync = s
	a.Effect = wantsEffect(c)
	if a.WaitTimeout, err = waitTimeout(c); err != nil {
		return a, err
	}
	if !c.Bool("yes") {
		a.Answers = bufio.NewReader(os.Stdin)
	}
	return a, nil
}

func runApply(ctx context.Context, c *command.Invocation, client *local.Client) error {
	given := map[string]bool{}
	c.Flags.Visit(func(f *flag.Flag) { given[f.Name] = true })
	a, err := newApply(c, newSync(c, client))
	switch {
	case err != nil:
	case slices.Contains(c.Args, "-") && (c.Bool("watch") || !c.Bool("yes")):
		err = errors.New("standard input requires --yes, and cannot be watched")
	case c.Bool("rollout") && (given["wait-timeout"] || c.Bool("watch")):
		err = errors.New("--rollout cannot be used with --wait-timeout or --watch")
	case c.Bool("rollout"):
		a.Stages, err = parseStages(c)
	case given["stages"] || given["bake"]:
		err = errors.New("--stages and --bake require --rollout")
	}

	if err != nil {
		return command.UsageError("apply: %w", err)
	}
	if !c.Bool("watch") {
		return a.Run(ctx)
	}

	if a.Answers == nil { // a prompt cannot be canceled, so signals are caught only with --yes
		var stop func()
		ctx, stop = signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
	}
	a.Watch(ctx, func(err error) { command.PrintError(c.Stderr, c.Name, err) }) //nolint:contextcheck // log output outlives ctx
	return nil
}

func parseStages(c *command.Invocation) ([]rollout.Stage, error) {
	bake, _ := time.ParseDuration(c.Flag("bake")) // the flag has parsed it
	var stages []rollout.Stage
	for text := range strings.SplitSeq(c.Flag("stages"), ",") {
		percent, err := strconv.ParseFloat(strings.Trim(text, " %"), 64)
		if err != nil {
			return nil, errors.New("--stages: expected percentages such as 10,50")
		}
		stages = append(stages, rollout.Stage{Percent: &percent, BakeSeconds: new(bake.Seconds())})
	}
	return stages, rollout.ValidateStages(stages)
}
