package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

var allBinaries = []string{"sluice", "sluice-controlplane", "sluice-dataplane"}

func TestExitCodesAndSuggestions(t *testing.T) {
	t.Parallel()
	for _, name := range allBinaries {
		for _, test := range []struct {
			line string
			code int
			want string
		}{
			{"help all", 0, "2  usage error"},
			{"help stop", 0, "Usage: " + name + " quit"},
			{"help config", 0, "config show"},
			{"help nothing", 2, "unknown command"},
			{"relaod", 2, `did you mean "reload"?`},
			{"config shwo", 2, `did you mean "config show"?`},
			{"config show log_levl", 2, "did you mean log_level?"},
			{"quit --timout 1", 2, "did you mean --timeout?"},
			{"quit --wait soon", 2, "soon"},
			{"start --log_levl info", 2, "did you mean log_level?"},
			{"start --log_level", 2, "needs a value"},
			{"health now", 2, `unexpected argument "now"`},
			{"check a b", 2, `unexpected argument "b"`},
			{"migrations reset", 2, "not supported"},
			{"completion csh", 2, "bash, zsh or fish"},
			{"check --log_level loud", 1, "log_level"},
			{"reload", 1, name + ": reload: " + name + " is not running"},
		} {
			if out, code := binaryCLI(t, name).run(strings.Fields(test.line)...); code != test.code || !strings.Contains(out, test.want) {
				t.Errorf("%s %s: exit code %d, want %d and %q:\n%s", name, test.line, code, test.code, test.want, out)
			}
		}
	}
}

// Every listed command has help, which also works when the settings are invalid.
func TestEveryCommandHasHelp(t *testing.T) {
	t.Parallel()
	list, _ := binaryCLI(t, "sluice").run("help", "all")
	section, _, _ := strings.Cut(list, "Examples:")
	commands := regexp.MustCompile(`(?m)^  ([a-z-]+(?: [a-z_]+)?) `).FindAllStringSubmatch(section, -1)
	if len(commands) < 30 {
		t.Fatalf("found %d commands in:\n%s", len(commands), list)
	}
	for _, c := range commands {
		out, code := binaryCLI(t, "sluice", "SLUICE_LOG_LEVEL=loud").run(strings.Fields("help " + c[1])...)
		if code != 0 || !strings.HasPrefix(out, "Usage: sluice "+c[1]) || strings.Contains(out, "sluice-controlplane") {
			t.Errorf("help %s: exit code %d:\n%s", c[1], code, out)
		}
	}
}

func TestConfigShow(t *testing.T) {
	t.Parallel()
	conf := saveText(t, filepath.Join(t.TempDir(), "kong.conf"),
		"log_level = warn\nmem_cache_size = 64m\npg_password = hunter2\nnginx_http_client_max_body_size = 2m\n")
	out, code := binaryCLI(t, "sluice", "KONG_PROXY_LISTEN=127.0.0.1:9000", "SLUICE_ADMIN_TOKEN=hunter2hunter2hunter2hunter2hunter2").
		run("config", "show", "-c", conf, "--log_level", "debug")
	if code != 0 || strings.Contains(out, "hunter2") {
		t.Fatalf("exit code %d, or a secret is shown:\n%s", code, out)
	}

	out = strings.Join(strings.Fields(out), " ")
	for _, want := range []string{
		"log_level = debug # flag --log_level",
		"mem_cache_size = 64m # " + conf + ":2",
		"nginx_http_client_max_body_size = 2m # " + conf + ":4",
		"proxy_listen = 127.0.0.1:9000 # environment KONG_PROXY_LISTEN",
		"admin_token = ****** # environment SLUICE_ADMIN_TOKEN",
		"cluster_listen = off # default",
		"role = traditional # default",
		"pg_password",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("output lacks %q", want)
		}
	}

	const want = `[{"name":"log_level","value":"info","source":"flag --log_level"}]` + "\n"
	if out, _ := binaryCLI(t, "sluice-dataplane").
		run("config", "show", "--json", "--changed", "log_level", "proxy_listen", "--log_level", "info"); out != want {
		t.Errorf("got %s, want %s", out, want)
	}
}

// Both planes get the settings from a pipe, which can be read only once.
func TestPipedSettings(t *testing.T) {
	t.Parallel()
	const script = `"$0" config show --changed -c <(echo admin_listen = off; echo proxy_listen = off)`
	out, err := exec.CommandContext(t.Context(), "bash", "-c", script, binaryPath(t, "", "sluice")).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "admin_listen = off") || !strings.Contains(string(out), "proxy_listen = off") {
		t.Errorf("%v:\n%s", err, out)
	}
}

func TestBashCompletion(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"ro":                          "rollback rollout",
		"token ''":                    "create list revoke",
		"-p /x token re":              "revoke",
		"help nodes re":               "revoke release",
		"token create --tt":           "--ttl",
		"start --admin_gui_li":        "--admin_gui_listen",
		"start --log_level d":         "debug",
		"start --log_level = d":       "debug",
		"start --role ''":             "traditional control_plane data_plane",
		"--role data_plane dr":        "drain",
		"config show mem_ca":          "mem_cache_size",
		"backup ''":                   "",
		"start -c ''":                 "",
		"nodes rev":                   "revoke",
		"backup --":                   "--file --conf --prefix --help",
		"backup --store_ur":           "--store_url",
		"apply --adm":                 "--admin-url --admin-token",
		"check --pre":                 "--prefix",
		"token create --comment revo": "",
	} {
		script := `eval "$("$0" completion bash)"; COMP_WORDS=("$0" ` + line + `); COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _sluice; printf %s "${COMPREPLY[*]}"`
		out, err := exec.CommandContext(t.Context(), "bash", "-c", script, binaryPath(t, "", "sluice")).CombinedOutput()
		if err != nil || string(out) != want {
			t.Errorf("sluice %s: got %q (%v), want %q", line, out, err, want)
		}
	}
}

func TestStartPrintsAddressesAndNames(t *testing.T) {
	t.Parallel()
	g := newGateway(t).startAndWait()
	for _, want := range []string{"Admin API listening: address=" + g.admin.base, "proxy listening: address=" + g.proxy.base} {
		if !strings.Contains(g.proc.Output(), want) {
			t.Errorf("the log lacks %q:\n%s", want, g.proc.Output())
		}
	}
	for name, want := range map[string]bool{"key-auht": true, "KEY_AUTH": true, "key-auth-enc": false} {
		if r := g.admin.must("POST", "/plugins", object{"name": name}, 400); strings.Contains(r.text("message"), "did you mean 'key-auth'?") != want {
			t.Errorf("%s: %s", name, r.text("message"))
		}
	}
	g.expect("check --plugins bundled,keyauth", 0, "did you mean key-auth?")
	g.expect("reload", 0, "sluice has reloaded")
	g.expect("quit", 0, "sluice has stopped")
}

// After root runs commands on the store of a control plane that runs as another user, that user can
// still use the store.
func TestCommandsAsRoot(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		testkit.Missing(t, "root")
	}
	const user = 65534
	folder := t.TempDir()
	c := &cluster{t: t, prefix: filepath.Join(folder, "cp"), clusterAddress: process.FreeAddress()}
	if err := errors.Join(os.Mkdir(c.prefix, 0o700), os.Chown(c.prefix, user, user)); err != nil {
		t.Fatal(err)
	}

	owned := func(after string) {
		t.Helper()
		for _, name := range []string{"sluice.db", "cluster-ca.crt", "cluster-ca.key"} {
			info, err := os.Stat(filepath.Join(c.prefix, name))
			if err != nil {
				t.Fatal(err)
			}
			if owner := info.Sys().(*syscall.Stat_t).Uid; owner != user {
				t.Errorf("after %s %s is of user %d", after, name, owner)
			}
		}
	}

	c.cli().must("token", "create")
	owned("token create")

	backup := filepath.Join(folder, "backup")
	c.cli().must("backup", backup)
	c.cli().must("restore", backup)
	owned("restore")

	if err := os.RemoveAll(c.prefix); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Mkdir(c.prefix, 0o700), os.Chown(c.prefix, user, user)); err != nil {
		t.Fatal(err)
	}
	c.cli().must("admin-token", "create", "first")
	info, err := os.Stat(filepath.Join(c.prefix, "sluice.db"))
	if err != nil || info.Sys().(*syscall.Stat_t).Uid != user {
		t.Errorf("after admin-token create: %v, %v", info, err)
	}
}

// Usage errors name the problem and have a distinct exit code.
func TestUsageErrors(t *testing.T) {
	t.Parallel()
	prefix := filepath.Join(t.TempDir(), "none")
	for _, test := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"nodes"}, 1, "no control plane is running"},
		{[]string{"nodes"}, 1, prefix},
		{[]string{"nodes", "evict", "x"}, 2, "nodes revoke"},
		{[]string{"nodes", "list"}, 2, `did you mean "nodes"?`},
		{[]string{"token", "list"}, 1, "there is no store " + prefix},
		{[]string{"verify"}, 1, "there is no store " + prefix},
		{[]string{"backup", filepath.Join(t.TempDir(), "b")}, 1, "there is no store " + prefix},
		{[]string{"restore", prefix}, 1, prefix},
		{[]string{"token", "--help"}, 0, "token revoke ID"},
		{[]string{"nodes", "revoke"}, 2, "ID is missing"},
		{[]string{"nodes", "revoke", "a", "b"}, 2, `"b"`},
		{[]string{"nodes", "revoke", ""}, 2, "an argument is empty"},
		{[]string{"verify", ""}, 2, "an argument is empty"},
		{[]string{"token"}, 2, "token create"},
		{[]string{"token", "create", "--ttl", "soon"}, 2, "--ttl"},
		{[]string{"token", "create", "--uses=-1"}, 2, "--uses"},
		{[]string{"token", "create", "--uses", "some"}, 2, "uses"},
		{[]string{"token", "create", "--color"}, 2, "color"},
		{[]string{"token", "create", "--address", "here"}, 2, "--address"},
		{[]string{"token", "list"}, 1, "there is no store"}, // the failed commands have left none
		{[]string{"token", "create", "--help"}, 0, "--ttl TIME"},
		{[]string{"nodes", "--help"}, 0, "--json"},
		{[]string{"frobnicate"}, 2, "frobnicate"},
		{[]string{"help", "all"}, 0, "nodes drain"},
	} {
		out, code := newCLI(t, "--prefix", prefix).run(test.args...)
		if code != test.code || !strings.Contains(out, test.want) {
			t.Errorf("%q: exit code %d, want %d and %q:\n%s", test.args, code, test.code, test.want, out)
		}
	}

	for name, line := range map[string]string{
		"no address": "sluicejoin.a.b.c",
		"cut":        "sluicejoin.7e636f08fa8cb508.C81b15Ayz_3@127.0.0.1:8005",
		"no token":   "secret@127.0.0.1:8005",
		"no file":    "/not/there",
	} {
		p := &program{t: t, name: "sluice-dataplane", args: []string{"--prefix", t.TempDir(), "--join", line}}
		if out := p.expectFailure(); !strings.Contains(out, "join: ") || strings.Contains(out, "C81b15Ayz") {
			t.Errorf("%s: %s", name, out)
		}
	}
}
