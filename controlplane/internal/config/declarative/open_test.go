package declarative

import (
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestOpenStreamsLargeFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kong.yml")
	text := "services:\n" + strings.Repeat("- host: h\n", maxLocatedBytes/5)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	in, err := Open(t.Context(), []string{path})
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()

	for range 2 { // a migration reads it twice
		document, err := in.Document()
		if err != nil {
			t.Fatal(err)
		}
		if n, err := io.Copy(io.Discard, document); int(n) != len(text) || err != nil {
			t.Errorf("read %d bytes and %v, want %d", n, err, len(text))
		}
	}

	const message = "services[2]: port: wrong"
	if got := in.Locate(t.Context(), message)[0]; got != path+":3: "+message {
		t.Errorf("Locate() = %q, want the file and line 3", got)
	}

	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > maxLocatedBytes {
		t.Errorf("allocated %d bytes for a file of %d", used, len(text))
	}
}
