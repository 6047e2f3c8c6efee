package cli

import (
	"context"
	"flag"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
	"github.com/sluice-gateway/sluice/shared/process/command"
)

var historyCommand = clientCommand(command.Command{
	Name:       "history",
	Summary:    "list the revisions of the configuration",
	Group:      command.GroupConfiguration,
	Everyday:   true,
	SuggestFor: []string{"revisions"},
	Help: `Lists operators' changes, newest first. "rollback" undoes the first, and "rollback REVISION" all that follow
that one, except those of consumers. Without a workspace, it covers all workspaces.`,
	Flags: func(f *flag.FlagSet) {
		f.Bool("all", false, "also list what the gateway and the Kubernetes controller wrote")
		f.String("search", "", "only revisions with this `TEXT` in their user, summary or changed entities")
		f.String("limit", "20", "list this `NUMBER` of revisions")
		addWorkspaceFlag(f)
		addJSONFlag(f)
	},
}, runHistory)

func runHistory(ctx context.Context, c *command.Invocation, client *local.Client) error {
	limit, err := strconv.Atoi(c.Flag("limit"))
	if err != nil || limit < 1 {
		return command.UsageError("history: --limit: expected a number from 1, not %q", c.Flag("limit"))
	}
	return ops.History{Client: client, Search: c.Flag("search"), All: c.Bool("all"), Limit: limit, JSON: c.Bool("json"), Out: c.Stdout}.List(ctx)
}
