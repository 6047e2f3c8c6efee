package ops

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/shared/dial"
)

// dumpFrom runs "dump" against a server that responds with body, and returns the standard output.
func dumpFrom(t *testing.T, body, file string) (string, error) {
	transport := dial.NewTransport(0)
	transport.RegisterProtocol("script", &scriptedResponses{[]string{"200 " + body}})
	var out strings.Builder
	s := Sync{Client: local.NewClient(transport, "script://gateway", nil), Out: &out, Messages: io.Discard}
	err := s.Dump(t.Context(), file, false)
	return out.String(), err
}

func TestDumpWritesAllOrNothing(t *testing.T) {
	t.Parallel()
	const response = `{"_format_version":"3.0","consumers":[{"username":"a"},{"username":"b"}]}`
	dir := t.TempDir()
	file := filepath.Join(dir, "dump.yaml")
	for size := range len(response) {
		for _, target := range []string{stdio, file} {
			out, err := dumpFrom(t, response[:size], target)
			files, _ := os.ReadDir(dir)
			if err == nil || out != "" || len(files) > 0 {
				t.Fatalf("response %q: got the error %v, output %q and files %v, want only an error", response[:size], err, out, files)
			}
		}
	}

	if _, err := dumpFrom(t, response, file); err != nil {
		t.Fatal(err)
	}
	if _, err := dumpFrom(t, `{"_format_version":"3.0"}`, file); err == nil {
		t.Error("Dump() to an existing file = nil, want an error")
	}

	const want = "_format_version: \"3.0\"\nconsumers:\n  - username: a\n  - username: b\n"
	if got, err := os.ReadFile(file); string(got) != want {
		t.Errorf("file = %q, %v, want %q", got, err, want)
	}
}
