package ops

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/shared/dial"
)

// newTestApply returns an Apply for a server whose writes reach one of two nodes, and the documents written.
func newTestApply(t *testing.T) (Apply, chan string) {
	written := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery == "fingerprint=f" {
			body, _ := io.ReadAll(r.Body)
			written <- string(body)
		}
		w.Header().Set("X-Sluice-Applied", "1/2")
		_, _ = io.WriteString(w, `{"changes":1,"fingerprint":"f"}`)
	}))
	t.Cleanup(server.Close)
	client := local.NewClient(dial.NewTransport(0), server.URL, nil)
	return Apply{Sync: Sync{Client: client, Paths: []string{t.TempDir()}, Out: io.Discard, Messages: io.Discard}}, written
}

func saveFile(t *testing.T, a Apply, name string) {
	if err := os.WriteFile(filepath.Join(a.Paths[0], name+".yaml"), []byte(name+": []"), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestApplyAsksAndChecksNodes(t *testing.T) {
	t.Parallel()
	for answer, want := range map[string]string{"": "nothing was applied", "n\n": "nothing was applied", "Y\n": "not all data planes"} {
		a, written := newTestApply(t)
		saveFile(t, a, "routes")
		a.Answers = bufio.NewReader(strings.NewReader(answer))
		err := a.Run(t.Context())
		if !strings.Contains(fmt.Sprint(err), want) || (len(written) == 1) != (answer == "Y\n") {
			t.Errorf("answer %q: %d writes and error %v, want %q", answer, len(written), err, want)
		}
	}
}

func TestWatchContinuesAfterAnError(t *testing.T) {
	t.Parallel()
	a, written := newTestApply(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	a.Watch(ctx, func(err error) {
		if strings.Contains(err.Error(), "the folder has no") {
			saveFile(t, a, "routes")
		} else {
			cancel()
		}
	})
	if len(written) != 1 || <-written != `{"_plugin_configs":{"_sluice":{"spellings":{}}},"routes":[]}` {
		t.Error("the new file was not applied once")
	}
}
