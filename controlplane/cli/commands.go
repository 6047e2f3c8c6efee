package cli

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/sluice-gateway/sluice/controlplane"
	"github.com/sluice-gateway/sluice/controlplane/internal/ops"
	"github.com/sluice-gateway/sluice/shared/command"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// commands in the order of --help. The first is what is done without words.
var commands = append([]verb{
	{
		words: "start", about: "run in the foreground (the default command)",
		run: func(_ context.Context, c *call) error { return serve(c) },
	},
	{
		words: "version", about: "print the version",
		run: func(_ context.Context, c *call) error { return printVersion(c.o.Name, c.out) },
	},
	{
		words: "health", about: "check that the running process is ready",
		run: func(ctx context.Context, c *call) error {
			return command.Health(ctx, c.s.Listeners("status_listen"), c.s.Listeners("admin_listen"), c.out)
		},
	},
	{
		words: "quit", about: "shut down gracefully (alias: stop)", flags: command.QuitFlags,
		run: func(ctx context.Context, c *call) error {
			return command.Quit(ctx, c.flags, c.s.Path("prefix"), program, c.out)
		},
	},
	{
		words: "reload", about: "reload certificates and declarative_config",
		run: func(_ context.Context, c *call) error { return command.Reload(c.s.Path("prefix"), program, c.out) },
	},
	{
		words: "check", args: []string{"FILE"}, about: "validate a settings file",
		run: func(ctx context.Context, c *call) error {
			return plugins.Check(ctx, c.o.Registry, settings.ControlPlane, c.args[0], os.Environ(), c.out)
		},
	},
	{
		words: "config", about: "list all settings, with descriptions and defaults",
		run: func(_ context.Context, c *call) error {
			_, err := io.WriteString(c.out, settings.Example(settings.ControlPlane, program))
			return err
		},
	},
	{
		words: "config parse", args: []string{"FILE"}, about: "validate a declarative file",
		run: func(ctx context.Context, c *call) error {
			if err := controlplane.Validate(ctx, c.plane(), os.Environ(), c.args[0]); err != nil {
				return err
			}
			_, err := fmt.Fprintln(c.out, "parse successful")
			return err
		},
	},
	{
		words: "config db_export", args: []string{"[FILE]..."}, about: "export the configuration (default: kong.yml)",
		help: `FILE must not exist; "-" writes to standard output. The control plane must run. It is loaded with POST /config.`,
		run: func(ctx context.Context, c *call) error {
			file := "kong.yml"
			switch len(c.args) {
			case 0:
			case 1:
				file = c.args[0]
			default:
				return &usageError{fmt.Sprintf("config db_export: %q is too much", c.args[1])}
			}
			return ops.ExportDeclared(ctx, c.s, file, c.out)
		},
	},
	{
		words: "config db_import", args: []string{"FILE"}, about: "merge a declarative file into the configuration",
		help: `Entities of FILE are written over those with the same id or name, all others stay as they are. All of it is one
change; when anything in FILE is wrong nothing changes. FILE "-" is standard input. The control plane may run or
not; without a store one is made. With database = off the file of declarative_config is the configuration instead.`,
		run: func(ctx context.Context, c *call) error {
			// Who interrupts it gets all or nothing, and no half of a store.
			ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
			defer stop()
			return controlplane.Import(ctx, c.plane(), c.args[0], c.out)
		},
	},
	migrateCommand,
	{
		words: "migrations", args: []string{"WORDS..."}, about: "do nothing; accepted for scripts written for Kong",
		run: func(_ context.Context, c *call) error { return command.Migrations(c.args, c.out) },
	},
	{
		words: "hybrid gen_cert", args: []string{"[CERT KEY]..."}, about: "generate a certificate for cluster_mtls=shared",
		help: `-d DAYS says how long it lives, --keep leaves one that is there.`,
		run:  func(_ context.Context, c *call) error { return generate(c.args, c.out) },
	},
	{
		words: "nodes", about: "list the data planes", flags: withJSON,
		help: `IDENTITY is "own" for nodes that have joined with a token, and "shared" for those with cluster_cert.
--json writes the rows of /clustering/data-planes. The control plane must run.`,
		run: func(ctx context.Context, c *call) error { return ops.ListNodes(ctx, c.s, c.is("json"), c.out) },
	},
	{
		words: "nodes revoke", args: []string{"ID"}, about: "disconnect a data plane and revoke its certificates",
		help: `Its stream ends at once, its certificates are worthless, and no token lets it join again until it is
forgotten. It goes on proxying with what it has: stop it, too. A node with the shared certificate can come
back under another id; give the others a new certificate.`,
		run: func(ctx context.Context, c *call) error { return ops.RevokeNode(ctx, c.s, c.args[0]) },
	},
	{
		words: "nodes forget", args: []string{"ID"}, about: "remove a data plane; it must join again to reconnect",
		run: func(ctx context.Context, c *call) error { return ops.ForgetNode(ctx, c.s, c.args[0]) },
	},
	{
		words: "nodes drain", args: []string{"ID"}, about: "mark a data plane as not ready for traffic",
		help: `/status/ready of the node turns 503, so that load balancers leave it, and its idle connections are closed.
Requests that come all the same are served. --off, or a restart of the node, makes it ready again.`,
		flags: func(f *flag.FlagSet) { f.Bool("off", false, "make it ready again") },
		run: func(ctx context.Context, c *call) error {
			return ops.DrainNode(ctx, c.s, c.args[0], c.is("off"))
		},
	},
	{
		words: "token create", about: "create a join token and print TOKEN@host:port",
		help: `The line is for sluice-dataplane --join. It is printed once: the store keeps a hash of its secret.`,
		flags: func(f *flag.FlagSet) {
			f.String("ttl", "1h", "how long it is good, such as 30m or 7d: a `TIME`")
			f.Int("uses", 1, "how many nodes may join with it, 0 for any number: a `NUMBER`")
			f.String("comment", "", "free `TEXT`")
			f.String("address", "", "where nodes reach the control plane, cluster_advertise otherwise: `HOST:PORT`")
			withJSON(f)
		},
		run: createToken,
	},
	{
		words: "token list", about: "list join tokens, without their secrets", flags: withJSON,
		run: func(ctx context.Context, c *call) error {
			return ops.ListJoinTokens(ctx, c.s, c.is("json"), c.out)
		},
	},
	{
		words: "token revoke", args: []string{"ID"}, about: "revoke a join token; joined nodes stay connected",
		run: func(ctx context.Context, c *call) error { return ops.RevokeJoinToken(ctx, c.s, c.args[0]) },
	},
	{
		words: "admin-token", args: []string{"WORDS..."}, about: "create, list or revoke Admin API tokens",
		help: `admin-token create NAME [role=read-only|editor|admin] [workspace=NAME] [expires=30d] [comment=TEXT]
                          make a token for the Admin API and print it
admin-token list          list the tokens, without what is secret of them
admin-token revoke NAME   end a token`,
		run: func(ctx context.Context, c *call) error { return ops.AdminToken(ctx, c.s, c.args, c.out) },
	},
	{
		words: "backup", args: []string{"FILE"}, about: "back up the store, online or offline",
		help: `FILE must not exist; "-" writes to standard output. The backup includes the cluster CA, so protect it like a private key.`,
		run: func(ctx context.Context, c *call) error {
			// Who interrupts it gets no half of a copy.
			ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
			defer stop()
			return ops.Backup(ctx, c.s, c.args[0], c.out)
		},
	},
	{
		words: "restore", args: []string{"FILE"}, about: "replace the store with a backup",
		help: `The control plane must not run. FILE "-" is standard input. The copy gets a generation above that of both, by which nodes know that
they are to follow it although they may have seen later revisions. Nodes and tokens that were revoked since the backup are good
again: revoke them anew.`,
		run: func(ctx context.Context, c *call) error { return ops.Restore(ctx, c.s, c.args[0]) },
	},
	{
		words: "verify", args: []string{"[FILE]..."}, about: "check the store or a backup for corruption",
		help: `Reads everything without changing anything: pages, checksums, the root over all entities, indexes, the
change log and references between entities. Without FILE it is the store of the prefix, also while the
control plane runs, when pages are left out. The exit code is 3 when something is wrong.`,
		flags: withJSON,
		run: func(ctx context.Context, c *call) error {
			file := ""
			switch len(c.args) {
			case 0:
			case 1:
				file = c.args[0]
			default:
				return &usageError{fmt.Sprintf("verify: %q is too much", c.args[1])}
			}
			return ops.Verify(ctx, c.s, file, c.is("json"), c.out)
		},
	},
}, rolloutCommands...)

func withJSON(f *flag.FlagSet) { f.Bool("json", false, "write JSON instead of a table") }

func createToken(ctx context.Context, c *call) error {
	t := ops.JoinToken{Comment: c.text("comment"), Address: c.text("address")}
	life, err := settings.ParseDuration(c.text("ttl"))
	if err != nil || life < time.Second {
		return &usageError{fmt.Sprintf("token create: --ttl: %q is not a time of a second or more, such as 30m, 1h or 7d", c.text("ttl"))}
	}
	t.Life = life
	t.Uses = c.flags.Lookup("uses").Value.(flag.Getter).Get().(int) //nolint:forcetypeassert // it is an Int
	if t.Uses < 0 {
		return &usageError{"token create: --uses: must not be less than 0"}
	}
	return ops.CreateJoinToken(ctx, c.s, t, c.is("json"), c.out)
}
