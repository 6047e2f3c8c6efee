package cli

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/sluice-gateway/sluice/controlplane"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/verdict"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/identity"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/shared/base/version"
	"github.com/sluice-gateway/sluice/shared/cluster/vocabulary"
	"github.com/sluice-gateway/sluice/shared/process/command"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// commands returns the commands in --help order. The first is the default command.
func (o Options) commands() []command.Command {
	return append([]command.Command{
		command.StartCommand(o.serve),
		command.VersionCommand(fmt.Sprintf("%s (Kong's Admin API %s)", version.Sluice(), version.Kong)),
		command.HealthCommand(func(ctx context.Context, c *command.Invocation) error {
			return c.CheckHealth(ctx, c.Settings)
		}),
		command.QuitCommand(state.LockName),
		command.ReloadCommand(state.LockName, "reopen logs; reload certificates and a DB-less declarative_config"),
		command.CheckCommand(o.runCheck),
		command.ConfigCommand(),
		command.ConfigShowCommand(),
		{
			Name:       "config parse",
			Args:       []string{"FILE", "[FILE]..."},
			Summary:    "validate declarative files",
			Validates:  true,
			Group:      command.GroupConfiguration,
			Everyday:   true,
			Reads:      command.DeclarativeFile,
			SuggestFor: []string{"validate", "lint"},
			Help: `FILE may be a folder, or "-" for standard input. Likely mistakes in a valid file are listed on standard error, and
do not change the exit code.`,
			Run: o.runParse,
		},
		o.schemaCommand(),
		{
			Name:    "config db_export",
			Args:    []string{"[FILE]"},
			Summary: "export the configuration (default: kong.yml)",
			Group:   command.GroupConfiguration,
			Help:    `FILE must not exist; "-" writes to standard output. The control plane must be running. Load the file with POST /config.`,
			Run: func(ctx context.Context, c *command.Invocation) error {
				return ops.ExportDeclared(ctx, c.Settings, c.Arg(0, "kong.yml"), c.Stdout)
			},
		},
		{
			Name:    "config db_import",
			Args:    []string{"FILE"},
			Summary: "merge a declarative file into the configuration",
			Group:   command.GroupConfiguration,
			Reads:   command.DeclarativeFile,
			Help: `Entities in FILE overwrite those with the same id or name; all others are unchanged. The import is atomic: any error
in FILE leaves the configuration unchanged. FILE may be a folder, or "-" for standard input. Works online or offline,
and creates the store if there is none. With database = off, the configuration comes from declarative_config instead.`,
			Run: func(ctx context.Context, c *command.Invocation) error {
				// An interrupted import must not leave a partially written store.
				ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
				defer stop()
				return controlplane.Import(ctx, o.controlPlaneOptions(c), c.Args[0], c.Stdout, c.Stderr)
			},
		},
		o.importOpenAPICommand(),
		o.getCommand(),
		diffCommand,
		applyCommand,
		dumpCommand,
		pluginPushCommand(),
		historyCommand,
		rollbackCommand,
		purgeCommand,
		o.migrateCommand(),
		o.hashKeysCommand(),
		o.migrationsCommand(),
		genCertCommand,
		rotateCommand,
		statusCommand,
		tailCommand,
		alertsTestCommand,
		usageCommand,
		clientCommand(command.Command{
			Name:    "nodes",
			Summary: "list the data planes",
			Flags:   addJSONFlag,
			Group:   command.GroupCluster,
			Help: `IDENTITY is "own" for nodes that joined with a token, and "shared" for those that use cluster_cert.
HELD BACK counts the entities that a node cannot build; REASON names the latest, or why the node does not advance.
--json prints the rows of /clustering/data-planes. The control plane must be running.`,
		}, func(ctx context.Context, c *command.Invocation, client *local.Client) error {
			return ops.ListNodes(ctx, client, c.Bool("json"), c.Stdout)
		}),
		clientCommand(command.Command{
			Name:    "nodes revoke",
			Args:    []string{"ID"},
			Summary: "disconnect a data plane and revoke its certificates",
			Group:   command.GroupCluster,
			Help: `The node is disconnected immediately, its certificates become invalid, and it cannot rejoin until you run
"nodes forget". It keeps proxying with its last configuration, so stop it too. A node with the shared
certificate can reconnect under another id: rotate that certificate on the other nodes.`,
		}, func(ctx context.Context, c *command.Invocation, client *local.Client) error {
			return ops.RevokeNode(ctx, client, c.Args[0])
		}),
		clientCommand(command.Command{
			Name:    "nodes forget",
			Args:    []string{"ID"},
			Summary: "remove a data plane; it must join again to reconnect",
			Group:   command.GroupCluster,
		}, func(ctx context.Context, c *command.Invocation, client *local.Client) error {
			return ops.ForgetNode(ctx, client, c.Args[0])
		}),
		clientCommand(command.Command{
			Name:    "nodes drain",
			Args:    []string{"ID"},
			Summary: "mark a data plane as not ready for traffic",
			Group:   command.GroupCluster,
			Help: `The node's /status/ready returns 503, so load balancers remove it, and its idle connections are closed.
Requests that still arrive are served. --off, or a restart of the node, makes it ready again.`,
			Flags: func(f *flag.FlagSet) { f.Bool("off", false, "mark the node as ready again") },
		}, func(ctx context.Context, c *command.Invocation, client *local.Client) error {
			return ops.DrainNode(ctx, client, c.Args[0], c.Bool("off"))
		}),
		clientCommand(command.Command{
			Name:    "nodes release",
			Summary: "accept the loss of writes, or open a lost store for refilling",
			Group:   command.GroupCluster,
			Help: `Clears the list of lost writes, as after the promotion of a lagging standby, and makes held nodes follow the store.
They discard those writes, including revocations: list them with --dry-run, and repeat them first.
A lost store accepts writes afterward, and stays lost until it lacks nothing that the nodes serve.
The control plane must be running. Fails if a node does not follow within a minute.`,
			Flags: func(f *flag.FlagSet) {
				f.Bool("dry-run", false, "only list the lost writes")
				f.Bool("force", false, "confirm the store as it is: nodes of another store follow it, even if it is empty")
			},
		}, func(ctx context.Context, c *command.Invocation, client *local.Client) error {
			return ops.ReleaseNodes(ctx, client, ops.ReleaseOptions{Force: c.Bool("force"), DryRun: c.Bool("dry-run")}, c.Stdout)
		}),
		{
			Name:    "token create",
			Summary: "create a join token and print TOKEN@host:port",
			Group:   command.GroupCluster,
			Help: `Pass the output to a data plane as --join. It is shown only once: the store keeps a hash of the secret.
On a terminal and with --json, it also prints the command that starts the data plane.`,
			Flags: func(f *flag.FlagSet) {
				f.String("ttl", "1h", "`TIME` until the token expires, such as 30m or 7d")
				f.Int("uses", 1, "maximum `NUMBER` of nodes that can join; 0 is unlimited")
				f.String("comment", "", "free `TEXT`")
				f.String("address", "", "`HOST:PORT` at which nodes reach the control plane (default: cluster_advertise)")
				addJSONFlag(f)
			},
			Run: createToken,
		},
		{
			Name:    "token list",
			Summary: "list join tokens, without their secrets",
			Flags:   addJSONFlag,
			Group:   command.GroupCluster,
			Run: func(ctx context.Context, c *command.Invocation) error {
				return ops.ListJoinTokens(ctx, c.Settings, c.Bool("json"), c.Stdout)
			},
		},
		{
			Name:    "token revoke",
			Args:    []string{"ID"},
			Summary: "revoke a join token; joined nodes stay connected",
			Group:   command.GroupCluster,
			Run: func(ctx context.Context, c *command.Invocation) error {
				return ops.RevokeJoinToken(ctx, c.Settings, c.Args[0])
			},
		},
		{
			Name:    "admin-token create",
			Args:    []string{"NAME", "[OPTION]..."},
			Summary: "create an Admin API token and print it",
			Group:   command.GroupAccess,
			Help:    `The options are role=observer|read-only|editor|admin, workspace=NAME, expires=30d and comment=TEXT.`,
			Run:     adminToken("create"),
		},
		{
			Name:    "admin-token list",
			Summary: "list Admin API tokens, without their secrets",
			Run:     adminToken("list"),
			Group:   command.GroupAccess,
		},
		{
			Name:    "admin-token revoke",
			Args:    []string{"NAME"},
			Summary: "revoke an Admin API token",
			Run:     adminToken("revoke"),
			Group:   command.GroupAccess,
		},
		{
			Name:    "backup",
			Args:    []string{"FILE"},
			Summary: "back up the store, usage and quotas, online or offline",
			Group:   command.GroupStore,
			Help:    `FILE must not exist; "-" writes to standard output. The backup includes the cluster CA, so protect it like a private key.`,
			Run: func(ctx context.Context, c *command.Invocation) error {
				// An interrupted backup must not leave a partial file.
				ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
				defer stop()
				return ops.Backup(ctx, c.Settings, c.Args[0], c.Stdout)
			},
		},
		restoreCommand,
		{
			Name:    "verify",
			Args:    []string{"[FILE]"},
			Summary: "check the store or a backup for corruption",
			Group:   command.GroupStore,
			Reads:   command.BackupFile,
			Help: `Checks pages, checksums, the root hash, indexes, the change log and references between entities, without
changing anything. Without FILE, checks the store in the prefix; pages are skipped while the control plane
is running. Exits with code 3 if it finds problems.`,
			Flags: addJSONFlag,
			Run: func(ctx context.Context, c *command.Invocation) error {
				return ops.Verify(ctx, c.Settings, c.Arg(0, ""), c.Bool("json"), c.Stdout)
			},
		},
		{
			Name:    "downgrade",
			Summary: "prepare the store for a rollback to the last release",
			Group:   command.GroupStore,
			Help: `Lists the stored features that Sluice ` + vocabulary.LastRelease + ` would misread, and fails if there are any, with the way to remove each.
If there once were, it deletes the revision history and lowers the store's format. Works online or offline.`,
			Flags: func(f *flag.FlagSet) { f.Bool("dry-run", false, "only report whether a rollback is possible") },
			Run: func(ctx context.Context, c *command.Invocation) error {
				return ops.Downgrade(ctx, c.Settings, c.Bool("dry-run"), c.Stdout)
			},
		},
		requestsCommand,
		traceCommand,
		explainCommand,
	}, rolloutCommands...)
}

func addJSONFlag(f *flag.FlagSet) { f.Bool("json", false, "write JSON instead of a table") }

func adminToken(verb string) func(context.Context, *command.Invocation) error {
	return func(ctx context.Context, c *command.Invocation) error {
		return ops.AdminToken(ctx, c.Settings, append([]string{verb}, c.Args...), c.Stdout)
	}
}

func createToken(ctx context.Context, c *command.Invocation) error {
	t := ops.JoinToken{Comment: c.Flag("comment"), Address: c.Flag("address")}
	life, err := settings.ParseDuration(c.Flag("ttl"))
	if err != nil || life < time.Second {
		return command.UsageError("token create: --ttl: %q is not a duration of at least 1s, such as 30m, 1h or 7d", c.Flag("ttl"))
	}

	t.Life = life
	t.Uses = c.Flags.Lookup("uses").Value.(flag.Getter).Get().(int)
	if t.Uses < 0 {
		return command.UsageError("token create: --uses: must not be negative")
	}
	if c.Bool("json") || !isTerminal(c.Stdout) { // a script reads the join line, and may log standard error
		return ops.CreateJoinToken(ctx, c.Settings, t, c.Bool("json"), c.Stdout)
	}

	var line strings.Builder
	if err := ops.CreateJoinToken(ctx, c.Settings, t, false, &line); err != nil {
		return err
	}

	_, err = fmt.Fprintf(c.Stdout, "%s\nRun this on the new node:\n  %s\n", &line, identity.JoinCommand(strings.TrimSpace(line.String())))
	return err
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// runParse validates declarative files. With --json, a warning that repeats keeps an entry for each entity.
func (o Options) runParse(ctx context.Context, c *command.Invocation) error {
	var messages strings.Builder
	err := controlplane.LintFiles(ctx, o.controlPlaneOptions(c), os.Environ(), c.Args, &messages)
	lines := strings.FieldsFunc(messages.String(), func(r rune) bool { return r == '\n' })
	if !c.Bool("json") {
		lines = verdict.Group(lines)
	}
	verdict.PrintLines(c.Stderr, lines)
	if err != nil {
		return err
	}
	return command.PrintValid(c.Stdout, "parse successful")
}
