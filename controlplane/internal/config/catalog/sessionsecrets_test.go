package catalog_test

import (
	"context"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// lineWriter passes each log line to a function.
type lineWriter func(line string)

func (w lineWriter) Write(p []byte) (int, error) {
	w(string(p))
	return len(p), nil
}

func TestSessionSecretWarnings(t *testing.T) {
	w := newFixture(t)
	add := func(secret any) string {
		service := w.insert("services", schema.Object{"host": "h"})
		return schema.GetString(w.insert("plugins", schema.Object{"name": "session", "service": ref(service), "config": schema.Object{"secret": secret}}), "id")
	}
	former := strings.Repeat("aB3x", 11)
	for _, secret := range []any{nil, nil, "its own", "{vault://env/s}", "{vault://env/s}"} {
		add(secret)
	}
	want := [][]string{{"share a secret", add("hunter2"), add("hunter2")}, {"former default", add(former)}}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var lines []string
	c, err := catalog.New(ctx, catalog.Options{
		Plugins: plugins.Bundled().Set,
		Store:   w.store,
		Kinds:   w.kinds,
		Logger: hclog.New(&hclog.LoggerOptions{Output: lineWriter(func(line string) {
			lines = append(lines, line)
			cancel()
		})}),
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Run(ctx); err != nil || len(lines) != len(want) {
		t.Fatalf("got %q, %v; want %d warnings", lines, err, len(want))
	}
	for i, line := range lines {
		for _, part := range want[i] {
			if !strings.Contains(line, part) || strings.Contains(line, "hunter2") || strings.Contains(line, former) {
				t.Errorf("got %q, want %q and no secret", line, part)
			}
		}
	}
}
