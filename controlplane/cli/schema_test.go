package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSchemaHasOnlyEnabledPlugins(t *testing.T) {
	prefix := filepath.Join(t.TempDir(), "state")
	args := []string{"config", "schema", "--prefix", prefix, "--plugins", "key-auth,absent", "--store_url", "postgres://127.0.0.1:1/unused"}

	var stdout, stderr strings.Builder
	if code := Run(Options{Args: args, Stdout: &stdout, Stderr: &stderr}); code != 0 {
		t.Fatalf("Run(%q) = %d, want 0: %s", args, code, &stderr)
	}
	if !json.Valid([]byte(stdout.String())) {
		t.Errorf("the output is not JSON: %.200s", &stdout)
	}

	for text, want := range map[string]bool{`"key_names"`: true, `"keyauth_credentials"`: true, `"rate-limiting"`: false, `"jwt_secrets"`: false} {
		if got := strings.Contains(stdout.String(), text); got != want {
			t.Errorf("the schema has %s: got %v, want %v", text, got, want)
		}
	}
	if !strings.Contains(stderr.String(), "absent") {
		t.Errorf("standard error = %q, want the name of the missing plugin", &stderr)
	}
	if _, err := os.Stat(prefix); err == nil {
		t.Errorf("the command created %s", prefix)
	}
}
