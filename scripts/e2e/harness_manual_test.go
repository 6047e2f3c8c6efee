package e2e

import (
	"cmp"
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

var (
	// howToStep matches a block of commands and the block of output that may follow it.
	howToStep = regexp.MustCompile("(?s)```sh\n(.*?)```\n(?:\n```text\n(.*?)```)?")
	// howToPort matches the gateway's default ports, and those on which pages start other servers.
	howToPort = regexp.MustCompile(`\b(800[0-7]|8100|8199|8443|900[0-9])\b`)
	// needsCheckout matches instructions that work only in a checkout of the repository.
	needsCheckout = regexp.MustCompile("`make [^`]*`|`bin/|`\\.run/")
)

// tutorial is the page whose set-up the other pages start from.
const tutorial = "../../docs/how-to/getting-started.md"

const goPluginTutorial = "../../docs/how-to/go-plugin.md"

// setupLink is how a page refers to that set-up.
const setupLink = "getting-started.md#set-up"

// standardTools are the programs that every page may use, besides the binaries of a release.
var standardTools = []string{
	"awk", "cat", "curl", "date", "echo", "grep", "gzip", "jq", "mkdir", "openssl", "rm",
	"seq", "sleep", "sort", "tail", "tar", "tr", "uniq", "xargs",
}

// previousRelease is the folder in which the recovery page expects the binaries to roll back to.
const previousRelease = "/opt/sluice-0.12.0"

// listMistakes prints the problems of a page's configuration, without the faults that pages cause on purpose.
const listMistakes = `problems=$(curl -fsS -H "Kong-Admin-Token: $(cat state/admin.token)" http://localhost:8001/clustering/problems)
jq -r '.data[] | select(.check | test("_service$|_target$|^node_|^dependency_") | not) | .text' <<<"$problems"
`

// docSection returns the text under a second-level heading of a page.
func docSection(t *testing.T, file, heading string) string {
	t.Helper()
	_, rest, found := strings.Cut(readDoc(t, file), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s lacks the heading %q", file, heading)
	}
	section, _, _ := strings.Cut(rest, "\n## ")
	return section
}

// codeIn joins a page's code blocks of one language.
func codeIn(page, language string) string {
	var code strings.Builder
	for _, block := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(page, -1) {
		code.WriteString(block[1])
	}
	return code.String()
}

// howTo runs the commands of a page in one shell, on free ports, and compares their output with the page.
type howTo struct {
	t     *testing.T
	page  string
	ports map[string]string
	env   []string
	// programs are what the page asks the reader to install.
	programs []string
	// values holds the text that stands for each placeholder of the page.
	values map[string]string
	// epilogue runs after the page, and must print nothing.
	epilogue string
	// timeout bounds the whole page. Zero means three minutes.
	timeout time.Duration
}

// linkedSetup returns the steps of the tutorial that the page tells the reader to take first.
func (h *howTo) linkedSetup() [][]string {
	steps := h.steps(docSection(h.t, tutorial, "Set up"))
	switch {
	case strings.Contains(h.page, setupLink):
		return steps
	case strings.Contains(h.page, "[`admin`](getting-started.md"):
		return slices.DeleteFunc(steps, func(step []string) bool { return !strings.HasPrefix(step[1], "admin()") })
	}
	return nil
}

// install adds programs to the page's PATH.
func (h *howTo) install(programs ...string) {
	h.programs = append(h.programs, programs...)
}

// path returns a folder with only the binaries of a release, the standard tools and the page's programs.
func (h *howTo) path() string {
	bin, err := binDir()
	if err != nil {
		h.t.Fatal(err)
	}
	var files []string
	for _, name := range []string{"sluice", "sluice-controlplane", "sluice-dataplane"} {
		files = append(files, filepath.Join(bin, name))
	}
	for _, name := range slices.Concat(standardTools, h.programs) {
		files = append(files, testkit.Program(h.t, name))
	}
	dir := h.t.TempDir()
	for _, file := range files {
		if err := os.Symlink(file, filepath.Join(dir, filepath.Base(file))); err != nil {
			h.t.Fatal(err)
		}
	}
	return dir
}

// port returns the port that stands for a documented one.
func (h *howTo) port(documented string) string {
	if h.ports[documented] == "" {
		_, h.ports[documented], _ = net.SplitHostPort(process.FreeAddress())
	}
	return h.ports[documented]
}

func (h *howTo) replace(placeholder, value string) {
	if !strings.Contains(h.page, placeholder) {
		h.t.Fatalf("the page lacks %q", placeholder)
	}
	if h.values == nil {
		h.values = map[string]string{}
	}
	h.values[placeholder] = value
}

// substitute replaces placeholders and documented ports in one pass. Values contain random ports and
// paths, so a second pass could mistake a part of one for a placeholder.
func (h *howTo) substitute(page string) string {
	patterns := []string{howToPort.String()}
	for placeholder := range h.values {
		patterns = append(patterns, regexp.QuoteMeta(placeholder))
	}
	pattern := regexp.MustCompile(strings.Join(patterns, "|"))
	pattern.Longest()
	return pattern.ReplaceAllStringFunc(page, func(found string) string {
		if value, ok := h.values[found]; ok {
			return value
		}
		return h.port(found)
	})
}

func (h *howTo) steps(page string) [][]string {
	return howToStep.FindAllStringSubmatch(h.substitute(page), -1)
}

func (h *howTo) run() {
	t, steps := h.t, h.steps(h.page)
	if !slices.ContainsFunc(steps, func(step []string) bool { return step[2] != "" }) {
		t.Fatal("the page shows no output")
	}
	steps = append(h.linkedSetup(), steps...)
	const separator = "--- end of step\n"
	var script strings.Builder
	for _, step := range steps {
		script.WriteString(step[1] + "printf %s '" + separator + "'\n")
	}
	script.WriteString(h.epilogue)
	stdout, stderr, err := h.bash(script.String())
	outputs := strings.Split(strings.ReplaceAll(stdout, "\r", ""), separator)
	for i, step := range steps {
		if failed := i == len(outputs)-1; failed || strings.TrimSuffix(outputs[i], "\n") != strings.TrimSuffix(step[2], "\n") {
			t.Fatalf("%s\ngot:\n%s\nwant:\n%s\nerror: %v\n%s", step[1], outputs[i], step[2], err, stderr)
		}
	}
	if got := outputs[len(steps)]; h.epilogue != "" && (got != "" || err != nil) {
		t.Errorf("%s\ngot:\n%s\nerror: %v\n%s", h.epilogue, got, err, stderr)
	}
}

// bash runs a script in an empty directory, and then kills the servers that it has started.
func (h *howTo) bash(script string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(h.t.Context(), cmp.Or(h.timeout, 3*time.Minute))
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-ec", script)
	cmd.Dir, cmd.SysProcAttr = h.t.TempDir(), &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = append(append(process.Environ(), h.env...), "PATH="+h.path())

	// A gateway that the page starts gets the default listeners, on this page's ports.
	for setting, port := range map[string]string{"ADMIN": "8001", "ADMIN_GUI": "8002", "STATUS": "8007"} {
		cmd.Env = append(cmd.Env, "SLUICE_"+setting+"_LISTEN=127.0.0.1:"+h.port(port))
	}
	cmd.Env = append(cmd.Env, "SLUICE_PROXY_LISTEN=127.0.0.1:"+h.port("8000")+", 127.0.0.1:"+h.port("8443")+" ssl http2")

	// Files instead of pipes, which the servers would keep open.
	var files [2]*os.File
	for i := range files {
		if files[i], err = os.CreateTemp(h.t.TempDir(), ""); err != nil {
			h.t.Fatal(err)
		}
		h.t.Cleanup(func() { _ = files[i].Close() })
	}
	cmd.Stdout, cmd.Stderr = files[0], files[1]

	if err := cmd.Start(); err != nil {
		h.t.Fatal(err)
	}
	err = cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)

	if logs, _ := filepath.Glob(filepath.Join(cmd.Dir, "*.log")); err != nil { // the pattern is valid
		for _, file := range logs {
			h.t.Logf("%s:\n%s", filepath.Base(file), readDoc(h.t, file))
		}
	}
	return readDoc(h.t, files[0].Name()), readDoc(h.t, files[1].Name()), err
}

// runReadmeCommands runs the README's commands, with the addresses that localize substitutes.
func runReadmeCommands(t *testing.T, localize func(string) string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "README.md"))
	if err != nil {
		t.Fatal(err)
	}

	_, walkthrough, found := strings.Cut(string(text), "## Walk through it")
	_, walkthrough, opened := strings.Cut(walkthrough, "```sh\n")
	walkthrough, _, closed := strings.Cut(walkthrough, "```")
	if !found || !opened || !closed {
		t.Fatal("README.md has no walk")
	}

	walkthrough = localize(walkthrough)
	walkthrough = strings.ReplaceAll(walkthrough, "\\\n", " ")
	for line := range strings.Lines(walkthrough) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}

		out, err := exec.Command("bash", "-c", line).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}

		want := regexp.MustCompile(`^HTTP/1\.1 200 `)
		switch {
		case strings.HasSuffix(line, "# 401"):
			want = regexp.MustCompile(`^HTTP/1\.1 401 `)
		case strings.Contains(line, "-X POST"):
			want = regexp.MustCompile(`^HTTP/1\.1 201 `)
		case strings.Contains(line, "grep X-Cache-Status"):
			_, status, _ := strings.Cut(line, "# ")
			want = regexp.MustCompile(`^X-Cache-Status: ` + status + `\r?\n$`)
		case strings.HasPrefix(line, "for "):
			want = regexp.MustCompile(`^(200\n){5,10}429\n(200\n|429\n)*$`)
		}

		// Skip curl's progress meter, which it writes first, to standard error.
		output := string(out)
		if at := strings.Index(output, "HTTP/1.1"); at > 0 {
			output = output[at:]
		}
		if !want.MatchString(output) {
			t.Errorf("%s\nprints %s\nwant %s", line, output, want)
		}
	}
}
