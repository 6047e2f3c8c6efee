package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestTypeScriptClient generates a client with the commands of the manual, compiles right and wrong calls, and does the tutorial.
func TestTypeScriptClient(t *testing.T) {
	t.Parallel()
	project := npmProject(t, "tsclient")
	c := newCluster(t, 1)
	upstream := newEcho(t, "up")

	node := func(args ...string) string {
		t.Helper()
		out, err := runTool(project, []string{"NO_COLOR=1"}, "node", args...)
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(out)
	}
	node("node_modules/.bin/openapi-typescript", c.base+"/openapi.json", "-o", "sluice.d.ts")
	writeManualExample(t, filepath.Join(project, "manual.ts"))
	node("node_modules/.bin/tsc")
	out := node("tutorial.js", c.base, c.nodes[0].base, upstream.URL)

	const want = "route true 200\nmistake 502 demo\nkey 401 200\nlimit 3 200 200 200 429\nusage 5 1 0\n"
	join, found := strings.CutPrefix(out, want)
	if !found {
		t.Fatalf("the tutorial printed:\n%s\nwant:\n%s", out, want)
	}

	c.joinNode(join).awaitStatus("/demo", 429, headers{"apikey", "alice-key"})
}

// writeManualExample writes the manual's TypeScript, in which exactly the lines that say so must fail to compile.
func writeManualExample(t *testing.T, path string) {
	t.Helper()
	_, rest, _ := strings.Cut(readDoc(t, "../../docs/configuration/api-clients.md"), "```ts\n")
	example, _, found := strings.Cut(rest, "```")
	if !found {
		t.Fatal("the manual has no TypeScript example")
	}

	example = regexp.MustCompile(`(?m)^.* // does not compile$`).ReplaceAllString(example, "// @ts-expect-error\n$0")
	if err := os.WriteFile(path, []byte(example), 0o600); err != nil {
		t.Fatal(err)
	}
}
