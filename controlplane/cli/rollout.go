package cli

import (
	"context"
	"flag"
	"os"

	"github.com/sluice-gateway/sluice/controlplane/internal/ops"
)

var rolloutCommands = []verb{
	{
		words: "rollout start", args: []string{"FILE"}, about: "start a staged rollout", flags: withWait,
		help: `FILE is the JSON body of POST /rollouts; "-" is standard input.`,
		run: func(ctx context.Context, c *call) error {
			if c.args[0] == "-" {
				return c.rollouts().Start(ctx, os.Stdin)
			}
			file, err := os.Open(c.args[0])
			if err != nil {
				return err
			}
			defer func() { _ = file.Close() }()
			return c.rollouts().Start(ctx, file)
		},
	},
	{
		words: "rollout list", about: "list rollouts", flags: withJSON,
		run: func(ctx context.Context, c *call) error { return c.rollouts().List(ctx) },
	},
	{
		words: "rollout status", args: []string{"ID"}, about: "show a rollout and the results of its gates", flags: withWait,
		run: func(ctx context.Context, c *call) error { return c.rollouts().Status(ctx, c.args[0]) },
	},
	rolloutAction("pause", "stop a rollout from advancing"),
	rolloutAction("resume", "restart the current stage of a paused rollout"),
	{
		words: "rollout promote", args: []string{"ID"}, about: "start the next stage, or complete the rollout",
		flags: func(f *flag.FlagSet) {
			f.Bool("full", false, "skip all remaining stages")
			withJSON(f)
		},
		run: func(ctx context.Context, c *call) error {
			return c.rollouts().Control(ctx, c.args[0], "promote?full="+c.text("full"))
		},
	},
	rolloutAction("abort", "roll a rollout back"),
}

func rolloutAction(action, about string) verb {
	return verb{
		words: "rollout " + action, args: []string{"ID"}, about: about, flags: withJSON,
		run: func(ctx context.Context, c *call) error { return c.rollouts().Control(ctx, c.args[0], action) },
	}
}

func withWait(f *flag.FlagSet) {
	f.Bool("wait", false, "wait for the result; exit with 1 if the rollout pauses or is rolled back")
	withJSON(f)
}

func (c *call) rollouts() ops.Rollouts {
	return ops.Rollouts{Prefix: c.s.Path("prefix"), JSON: c.is("json"), Wait: c.flags.Lookup("wait") != nil && c.is("wait"), Out: c.out}
}
