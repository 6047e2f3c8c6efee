// Package cli is the command line of sluice-controlplane: commands, flags, help and exit codes.
package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc/grpclog"

	"github.com/sluice-gateway/sluice/controlplane"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/migrate"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/process/command"
	"github.com/sluice-gateway/sluice/shared/process/logging"
	"github.com/sluice-gateway/sluice/shared/process/resolver"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// Options configures Run.
type Options struct {
	// Name is the binary's name in messages; "" means sluice-controlplane.
	Name string
	// Args is the command line without the binary's name.
	Args []string
	// Registry holds the available plugins; nil means plugins.Bundled.
	Registry *plugins.Registry
	// SingleProcess is set if the control plane shares its process and settings with a data plane.
	SingleProcess bool
	// Stdout and Stderr are required.
	Stdout, Stderr io.Writer
}

// Run executes a command line and returns its exit code.
func Run(o Options) int { return NewProgram(o).Run(o.Args) }

// NewProgram returns the control plane's command line. It ignores o.Args.
func NewProgram(o Options) *command.Program {
	p := &command.Program{
		Name:          cmp.Or(o.Name, "sluice-controlplane"),
		Plane:         settings.ControlPlane,
		SingleProcess: o.SingleProcess,
		Examples:      []string{"start --prefix ./state", "token create --prefix ./state", "help backup"},
		Stdout:        o.Stdout,
		Stderr:        o.Stderr,
	}
	for _, c := range o.commands() {
		p.Commands = append(p.Commands, adapt(c))
	}
	return p
}

// adapt makes a command use the configured DNS resolver and name a store that it creates, and gives its errors their exit codes.
func adapt(c command.Command) command.Command {
	c = withFlagHint(c, "this command does not work remotely: run it on the gateway's host", "admin-url")
	name := c.Name
	run := c.Run
	c.Run = func(ctx context.Context, c *command.Invocation) error {
		if c.Settings != nil {
			dns, err := resolver.Start(c.Settings, nil)
			if err != nil {
				return err
			}
			defer dns.Close()
		}
		isMeantToCreate := name == "start" || name == "migrations"
		if c.Settings != nil && !isMeantToCreate {
			defer noteNewStore(c)()
		}

		err := withOutcomeCheck(name, run(ctx, c))
		if _, ok := errors.AsType[ops.ArgumentError](err); ok {
			return command.WithExitCode(err, command.ExitUsage)
		}
		if errors.Is(err, ops.ErrVerificationFailed) || errors.Is(err, migrate.ErrBlocked) {
			return command.WithExitCode(err, command.ExitProblemsFound)
		}
		return err
	}

	return c
}

// controlPlaneOptions returns the options of the control plane that a command operates on.
func (o Options) controlPlaneOptions(c *command.Invocation) controlplane.Options {
	return controlplane.Options{Settings: c.Settings, Registry: o.Registry}
}

var captureGRPCLog = sync.OnceFunc(func() { grpclog.SetLoggerV2(grpclog.NewLoggerV2WithVerbosity(logging.GRPCOutput())) })

func (o Options) serve(ctx context.Context, c *command.Invocation) error {
	errorLog, err := controlplane.OpenErrorLog(c.Settings, c.Stderr) //nolint:contextcheck // a syslog connection has its own timeout
	if err != nil {
		return err
	}
	defer errorLog.Close()

	errorLog.CaptureStandardLog()
	captureGRPCLog()
	logger := errorLog.Logger
	for _, warning := range command.Warnings(c.Settings) {
		logger.Warn(warning)
	}

	ctx, reloader, stop := command.Signals(ctx, logger, c.Settings)
	defer stop()

	plane, err := controlplane.New(ctx, controlplane.Options{Settings: c.Settings, Registry: o.Registry, Logger: logger})
	if err != nil {
		return err
	}

	reloader.Skips(plane.SkippedByReload())
	reloader.Started(func() error { return errors.Join(errorLog.Reopen(), plane.Reload(ctx)) })
	return plane.Run(ctx)
}

// runCheck runs the "check" command. The settings have already been loaded from its FILE argument.
func (o Options) runCheck(ctx context.Context, c *command.Invocation) error {
	return command.CheckStart(c.Stdout, func(log hclog.Logger) error {
		return controlplane.Check(ctx, controlplane.Options{Settings: c.Settings, Registry: o.Registry, Logger: log})
	}, c.Settings)
}
