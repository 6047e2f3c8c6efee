package cli

import (
	"context"
	"flag"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
	"github.com/sluice-gateway/sluice/shared/process/command"
)

var rollbackCommand = clientCommand(command.Command{
	Name:       "rollback",
	Args:       []string{"[REVISION]"},
	Summary:    "roll the configuration back to a revision",
	Group:      command.GroupConfiguration,
	Everyday:   true,
	SuggestFor: []string{"undo", "revert"},
	Help: `Shows the diff and its warnings, asks, and writes one new revision. Without REVISION, it undoes an operator's
latest change, even if that was a rollback. With REVISION, later revisions that changed only consumers stay.
Without a workspace, it covers all workspaces. Fails if it would undo a change that the diff did not show, or
if a connected data plane does not apply the revision. "history" lists the revisions.`,
	Flags: func(f *flag.FlagSet) {
		f.String("only", "", "undo only this `REVISION`, and keep the later ones")
		f.Bool("skip-consumers", false, "leave consumers, their groups and what belongs to them alone")
		f.Bool("include-consumers", false, "also undo the sign-ups and revocations after REVISION")
		addApplyFlags(f)
		addWorkspaceFlag(f)
		addJSONFlag(f)
	},
}, runRollback)

func runRollback(ctx context.Context, c *command.Invocation, client *local.Client) error {
	a, err := newApply(c, ops.Sync{Client: client, SkipConsumers: c.Bool("skip-consumers"), JSON: c.Bool("json"), Out: c.Stdout, Messages: c.Stderr})
	if err != nil {
		return command.UsageError("rollback: %w", err)
	}

	alone := false
	c.Flags.Visit(func(f *flag.Flag) { alone = alone || f.Name == "only" })
	includeConsumers := c.Bool("include-consumers")
	switch {
	case includeConsumers && (len(c.Args) == 0 || a.SkipConsumers):
		return command.UsageError("rollback: --include-consumers needs REVISION, and excludes --skip-consumers")
	case alone && len(c.Args) > 0:
		return command.UsageError("rollback: give either REVISION or --only")
	case !alone && len(c.Args) == 0:
		return a.UndoLatest(ctx)
	}

	text := c.Arg(0, c.Flag("only"))
	revision, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return command.UsageError("rollback: REVISION: expected a number, not %q", text)
	}
	return a.RollBack(ctx, ops.Rollback{Revision: revision, Alone: alone, IncludeConsumers: includeConsumers})
}
