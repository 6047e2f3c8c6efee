package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane"
	"github.com/sluice-gateway/sluice/shared/command"
)

// exitNeedsBootstrap is the exit code of Kong's "migrations list" on an empty database. Scripts seed on it.
const exitNeedsBootstrap = 3

func (o Options) migrationsCommand() command.Command {
	c := command.MigrationsCommand()
	c.Summary = "accepted for scripts written for Kong"
	c.Help = `bootstrap, up, finish, list and status do nothing, except with use_kong_database on a database that has neither
Kong's tables nor a store. There, list and status exit with 3, and bootstrap creates the store.`
	doNothing := c.Run
	c.Run = func(ctx context.Context, c *command.Invocation) error {
		if !c.Settings.UsesKongDatabase() {
			return doNothing(ctx, c)
		}
		switch word := c.Arg(0, ""); word {
		case "bootstrap":
			created, err := controlplane.Bootstrap(ctx, o.controlPlaneOptions(c))
			if err != nil {
				return fmt.Errorf("migrations bootstrap: %w", err)
			}
			if created {
				_, err = fmt.Fprintln(c.Stdout, "migrations bootstrap: created the store")
				return err
			}
		case "list", "status":
			done, err := controlplane.IsBootstrapped(ctx, o.controlPlaneOptions(c))
			if err != nil {
				return fmt.Errorf("migrations %s: %w", word, err)
			}
			if !done {
				return command.WithExitCode(errors.New("Database needs bootstrapping: it has neither Kong's tables nor a store"), exitNeedsBootstrap) //nolint:staticcheck // scripts search for Kong's words
			}
		}
		return doNothing(ctx, c)
	}
	return c
}
