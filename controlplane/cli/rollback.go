package cli

import (
	"context"
	"flag"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
	"github.com/sluice-gateway/sluice/shared/command"
)

var rollbackCommand = clientCommand(command.Command{
	Name: "rollback", Args: []string{"[REVISION]"}, Summary: "roll the configuration back to a revision",
	Group: command.GroupConfiguration, SuggestFor: []string{"undo", "revert"},
	Help: `Shows the diff, asks, and writes one new revision. Without REVISION, it undoes an operator's latest change,
even if that was a rollback. Without a workspace, it covers all workspaces. Fails if the configuration has
changed since the diff, or if a connected data plane does not apply the revision.`,
	Flags: func(f *flag.FlagSet) {
		addApplyFlags(f)
		addWorkspaceFlag(f)
		addJSONFlag(f)
	},
}, runRollback)

func runRollback(ctx context.Context, c *command.Invocation, client *local.Client) error {
	a, err := newApply(c, ops.Sync{Client: client, JSON: c.Bool("json"), Out: c.Stdout, Messages: c.Stderr})
	if err != nil {
		return command.UsageError("rollback: %w", err)
	}
	revision, err := rollbackTarget(ctx, c, client)
	if err != nil {
		return err
	}
	return a.RollBack(ctx, revision)
}

func rollbackTarget(ctx context.Context, c *command.Invocation, client *local.Client) (uint64, error) {
	if len(c.Args) == 0 {
		return ops.PreviousRevision(ctx, client)
	}
	revision, err := strconv.ParseUint(c.Args[0], 10, 63)
	if err != nil {
		return 0, command.UsageError("rollback: REVISION: expected a number, not %q", c.Args[0])
	}
	return revision, nil
}
