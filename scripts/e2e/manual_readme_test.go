package e2e

import (
	"errors"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestReadme runs the walkthrough in README.md against make run on free ports, and compares each
// command's output with the documented one.
func TestReadme(t *testing.T) {
	t.Parallel()
	testkit.Program(t, "curl")
	p, localize := startMakeRun(t)
	runReadmeCommands(t, localize)
	if err := p.proc.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if code := p.proc.ExitCode(); code != 0 {
		t.Errorf("make run exits with %d", code)
	}
}

// TestReadmeFirstGateway runs the README's first file and commands, with the tutorial's example API as the backend.
func TestReadmeFirstGateway(t *testing.T) {
	t.Parallel()
	found := regexp.MustCompile("(?s)```yaml\n(.*?)```(.*?```text\n.*?```)").FindStringSubmatch(readDoc(t, "../../README.md"))
	if found == nil {
		t.Fatal("README.md has no YAML file that is followed by commands and their output")
	}
	startBackend := howToStep.FindString(docSection(t, tutorial, "Set up"))
	saveFile := "```sh\ncat > gateway.yaml <<'EOF'\n" + found[1] + "EOF\n```\n"
	h := &howTo{t: t, page: startBackend + saveFile + found[2], ports: map[string]string{}}
	h.replace("make build", "")
	h.replace("bin/sluice", "sluice")
	h.replace("hour: 2", "year: 2") // an hour could end between two requests
	h.run()
}

// startMakeRun starts make run on free ports. The function it returns rewrites the documented
// addresses in a text to those ports.
func startMakeRun(t *testing.T) (*program, func(string) string) {
	t.Helper()
	pairs := []string{"127.0.0.1:8199", deadAddress()}
	args := []string{"-state", t.TempDir()}
	for name, port := range map[string]string{
		"-admin":          "8001",
		"-manager":        "8002",
		"-cluster":        "8005",
		"-control-status": "8006",
		"-proxy":          "8000",
		"-proxy-tls":      "8443",
		"-data-status":    "8007",
		"-upstream":       "8100",
	} {
		address := process.FreeAddress()
		args = append(args, name, address)
		pairs = append(pairs, "localhost:"+port, address, "127.0.0.1:"+port, address)
	}

	p := &program{t: t, name: "run", args: args}
	p.start()
	eventually(t, 2*waitTimeout, func() error {
		if !strings.Contains(p.proc.Output(), "Ctrl-C stops everything.") {
			return errors.New("make run is not ready")
		}
		return nil
	}, p)
	return p, strings.NewReplacer(pairs...).Replace
}
