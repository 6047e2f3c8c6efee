package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"

	"github.com/mdlayher/sdnotify"

	"github.com/sluice-gateway/sluice/shared/process/lifecycle"
)

// useKongStart makes "start" detach, and adds "restart", for a binary that runs under the name kong.
func (p *Program) useKongStart() {
	start := p.Commands[0]
	serve := start.Run
	start.Summary = "run in the background, unless nginx_daemon = off"

	start.Run = func(ctx context.Context, c *Invocation) error {
		if os.Getenv(starterVariable) != "" {
			return serve(ctx, c)
		}

		planes, err := c.loadPlanes()
		if err != nil {
			return err
		}

		words := planes[0].Args() // as typed, unlike the command's name
		restarts := slices.Contains(words, "restart")
		if restarts {
			c.stopIfRunning(ctx, target{prefix: planes[0].Path("prefix"), lock: lockName(planes), name: c.Name})
		}

		detaches := restarts || slices.Contains(words, "start")
		if !detaches || isMainProcess() {
			return serve(ctx, c)
		}
		if why := planes[0].WhyForeground(); why != "" {
			if planes[0].String("log_format") != "json" { // a collector expects only JSON
				_ = printLine(c.Stderr, c.Name+" stays in the foreground, because "+why)
			}
			return serve(ctx, c)
		}
		return c.detach(ctx, planes)
	}

	restart := start
	restart.Name = "restart"
	restart.Summary = "stop the running process, if any, and start"
	restart.SuggestFor = nil
	p.Replace(start, restart)
}

// prepareCommand returns Kong's "prepare", which scripts run before a start.
func prepareCommand() Command {
	return Command{
		Name:       "prepare",
		Summary:    "validate the settings and create the prefix, as a start also does",
		NoSettings: true,
		Group:      GroupMigration,
		Run: func(_ context.Context, c *Invocation) error {
			planes, err := c.loadPlanes()
			if err != nil {
				return err
			}
			prefix := planes[0].Path("prefix")
			if err := os.MkdirAll(prefix, 0o750); err != nil {
				return fmt.Errorf("prepare: %w", err)
			}
			return printLine(c.Stdout, prefix+` is prepared; it has no nginx.conf, so run "kong start" instead of nginx`)
		},
	}
}

// isMainProcess reports whether a container or a systemd unit would end with this process.
func isMainProcess() bool { return os.Getpid() == 1 || os.Getenv(sdnotify.Socket) != "" }

// stopIfRunning stops the target process. It only prints errors, because a process that has cut off requests must
// still be replaced. If the process keeps running, the following start fails.
func (c *Invocation) stopIfRunning(ctx context.Context, t target) {
	defaults := flag.NewFlagSet("quit", flag.ContinueOnError)
	QuitFlags(defaults)
	err := t.quit(ctx, defaults, c.Stdout)
	if err != nil && !errors.Is(err, lifecycle.ErrNotRunning) {
		PrintError(c.Stderr, c.Name, err) //nolint:contextcheck,nolintlint // logs take no context
	}
}
