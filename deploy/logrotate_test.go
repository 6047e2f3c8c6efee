package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// logHost is a folder that stands for the root of a host with the package, on which two services have written a log.
type logHost struct {
	t    *testing.T
	root string
}

func newLogHost(t *testing.T) logHost {
	h := logHost{t, t.TempDir()}
	if err := os.Symlink(testkit.Program(t, "logrotate"), filepath.Join(h.root, "logrotate")); err != nil {
		t.Fatal(err)
	}

	h.install("rotate-logs.sh", "rotate-logs")
	h.install("logrotate.conf", "etc/logrotate.d/sluice")
	h.write("etc/logrotate.conf", "weekly\ninclude /etc/logrotate.d\n")
	h.write("systemctl", "#!/bin/sh\necho 0\n")

	h.write("var/lib/sluice/.keep", "")
	h.write("var/lib/sluice-logrotate/.keep", "")
	for _, prefix := range []string{"dataplane", "gateway"} {
		h.write("var/lib/private/sluice/"+prefix+"/logs/access.log", "a request\n")
		if err := os.Symlink("../private/sluice/"+prefix, filepath.Join(h.root, "var/lib/sluice", prefix)); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

func (h logHost) install(source, name string) {
	h.t.Helper()
	text, err := os.ReadFile(filepath.Join("packages", source))
	if err != nil {
		h.t.Fatal(err)
	}
	h.write(name, string(text))
}

// write creates a file, in which the host's paths are moved below the root.
func (h logHost) write(name, text string) {
	h.t.Helper()
	path := filepath.Join(h.root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		h.t.Fatal(err)
	}

	text = strings.NewReplacer("/etc/", h.root+"/etc/", "/var/", h.root+"/var/").Replace(text)
	mode := os.FileMode(0o600)
	if strings.HasPrefix(text, "#!") {
		mode = 0o700
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		h.t.Fatal(err)
	}
}

// rotate runs the timer's script and the system's logrotate as on a new day, and returns the files of the logs.
func (h logHost) rotate() []string {
	h.t.Helper()
	return h.run("sh rotate-logs --force; logrotate --force --state state etc/logrotate.conf")
}

// run runs a script, which must be silent, and returns the files of the logs.
func (h logHost) run(script string) (files []string) {
	h.t.Helper()
	command := exec.CommandContext(h.t.Context(), "sh", "-ec", script)
	command.Dir = h.root
	command.Env = append(os.Environ(), "PATH="+h.root+":"+os.Getenv("PATH"))
	if out, err := command.CombinedOutput(); err != nil || len(out) > 0 {
		h.t.Fatalf("logrotate: %v: %s", err, out)
	}

	paths, _ := filepath.Glob(filepath.Join(h.root, "var/lib/sluice/*/logs/*")) // the pattern is valid
	for _, path := range paths {
		files = append(files, strings.TrimPrefix(path, h.root+"/var/lib/sluice/"))
	}
	return files
}

// The packages' rule moves the access log away, and signals only the units that run.
func TestLogrotateRule(t *testing.T) {
	testkit.Integration(t)
	h := newLogHost(t)
	gateway := exec.CommandContext(t.Context(), "sleep", "60")
	if err := gateway.Start(); err != nil {
		t.Fatal(err)
	}
	h.write("systemctl", "#!/bin/sh\ncase $* in *' sluice.service') echo "+strconv.Itoa(gateway.Process.Pid)+";; *) echo 0;; esac\n")

	if diff := cmp.Diff([]string{"dataplane/logs/access.log.1", "gateway/logs/access.log.1"}, h.rotate()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	_ = gateway.Wait()
	if got := gateway.ProcessState.Sys().(syscall.WaitStatus).Signal(); got != syscall.SIGUSR1 {
		t.Errorf("the gateway got %v, want SIGUSR1", got)
	}
}

func TestOwnLogrotateRuleWins(t *testing.T) {
	testkit.Integration(t)
	const options = " {\n rotate 365\n missingok\n addextension .theirs\n}\n"
	const ours, theirs, unrotated = "/logs/access.log.1", "/logs/access.log.1.theirs", "/logs/access.log"

	for _, c := range []struct{ file, text, dataplane, gateway string }{
		{"logrotate.d/api", "/var/lib/sluice/gateway/logs/access.log" + options, ours, theirs},
		{"logrotate.d/zz-team", "/var/lib/sluice/gateway/logs/access.log" + options, ours, theirs},
		{"logrotate.d/team", `"/var/lib/private/sluice/gateway/logs/*.log"` + options, ours, theirs},
		{"logrotate.d/team", "/var/lib/*/*/logs/access.log" + options, theirs, theirs},
		{"logrotate.d/team", "/var/lib/sluice/g*/logs/missing.log" + options, ours, ours},
		{"logrotate.d/team", "/var/log/missing/a.log /var/lib/sluice/gateway/logs/access.log" + options, ours, theirs},
		{"logrotate.d/team", "/var/log/other.log" + options, ours, ours},
		{"logrotate.d/team.dpkg-old", "/var/lib/sluice/gateway/logs/access.log" + options, ours, ours},
		{"logrotate.conf", "include /etc/logrotate.d\n/var/lib/sluice/gateway/logs/access.log" + options, ours, theirs},
		{"logrotate.d/sluice", "/var/lib/sluice/gateway/logs/access.log" + options, unrotated, theirs},
		{"logrotate.d/sluice", "", unrotated, unrotated},
	} {
		h := newLogHost(t)
		h.write("etc/"+c.file, c.text)
		if diff := cmp.Diff([]string{"dataplane" + c.dataplane, "gateway" + c.gateway}, h.rotate()); diff != "" {
			t.Errorf("%s with %q (-want +got):\n%s", c.file, c.text, diff)
		}
	}
}

func TestOwnLogrotateRuleLeavesTheOtherLogsToUs(t *testing.T) {
	testkit.Integration(t)
	h := newLogHost(t)
	h.write("etc/logrotate.d/team", "/var/lib/sluice/gateway/logs/access.log {\n rotate 365\n extension .log\n missingok\n}\n")
	for _, name := range []string{"error", "access-8443", `a"{1}`} {
		h.write("var/lib/sluice/gateway/logs/"+name+".log", "a line\n")
	}
	h.rotate()

	want := []string{
		"dataplane/logs/access.log.1", "gateway/logs/access.2.log", "gateway/logs/access.1.log",
		"gateway/logs/error.log.1", "gateway/logs/access-8443.log.1", `gateway/logs/a"{1}.log.1`,
	}
	h.write("var/lib/sluice/gateway/logs/access.log", "a request\n")
	if diff := cmp.Diff(slices.Sorted(slices.Values(want)), h.rotate()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestLogrotateObeysTheGlobalOptions(t *testing.T) {
	testkit.Integration(t)
	h := newLogHost(t)
	h.write("etc/logrotate.conf", "weekly\nlastaction\n /bin/true\nendscript\nmaxsize 1k\ninclude /etc/logrotate.d\n")
	h.write("var/lib/sluice/gateway/logs/access.log", strings.Repeat("a request\n", 200))

	if diff := cmp.Diff([]string{"dataplane/logs/access.log", "gateway/logs/access.log.1"}, h.run("sh rotate-logs")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestLogrotateUnits(t *testing.T) {
	testkit.Integration(t)
	analyze := testkit.Program(t, "systemd-analyze")
	h := newLogHost(t)
	service, err := os.ReadFile(filepath.Join("packages", "sluice-logrotate.service"))
	if err != nil {
		t.Fatal(err)
	}
	h.write("sluice-logrotate.service", strings.Replace(string(service), "/usr/libexec/sluice", h.root, 1)) // the executable must exist
	h.install("sluice-logrotate.timer", "sluice-logrotate.timer")

	units, _ := filepath.Glob(filepath.Join(h.root, "sluice-logrotate.*")) // the pattern is valid
	verify := exec.CommandContext(t.Context(), analyze, append([]string{"verify", "--man=no"}, units...)...)
	if out, err := verify.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}
