package cli

import (
	"context"
	"flag"
	"os"
	"os/signal"
	"syscall"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
	"github.com/sluice-gateway/sluice/shared/process/command"
)

func pluginPushCommand() command.Command {
	push := clientCommand(command.Command{
		Name:    "plugin push",
		Args:    []string{"FOLDER"},
		Summary: "upload a Lua plugin, without a restart",
		Group:   command.GroupConfiguration,
		Help: `FOLDER has handler.lua and schema.lua, directly or in kong/plugins/NAME, and no other Lua files beside them.
Creates or updates the entity of custom_plugins, and keeps its tags. Fails if a connected data plane does
not apply the revision.`,
		Flags: func(f *flag.FlagSet) {
			f.String("name", "", "`NAME` of the plugin (default: that of the folder with the files)")
			f.Bool("watch", false, "push again whenever a file is saved")
			f.Bool("print", false, "write a declarative file to standard output instead; needs no gateway")
			addWaitTimeoutFlag(f)
		},
	}, runPluginPush)

	connectAndPush := push.Run
	push.Run = func(ctx context.Context, c *command.Invocation) error {
		if !c.Bool("print") {
			return connectAndPush(ctx, c)
		}
		if c.Bool("watch") {
			return command.UsageError("plugin push: --print cannot be used with --watch")
		}
		return newPluginPush(c).Print()
	}
	return push
}

func newPluginPush(c *command.Invocation) ops.PluginPush {
	return ops.PluginPush{Folder: c.Args[0], Name: c.Flag("name"), Out: c.Stdout, Messages: c.Stderr}
}

func runPluginPush(ctx context.Context, c *command.Invocation, client *local.Client) (err error) {
	p := newPluginPush(c)
	p.Client = client
	if p.WaitTimeout, err = waitTimeout(c); err != nil {
		return command.UsageError("plugin push: %w", err)
	}
	if !c.Bool("watch") {
		return p.Run(ctx)
	}

	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	p.Watch(ctx, func(err error) { command.PrintError(c.Stderr, c.Name, err) }) //nolint:contextcheck // log output outlives ctx
	return nil
}
