package e2e

import (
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
	node("node_modules/.bin/tsc")
	out := node("tutorial.js", c.base, c.nodes[0].base, upstream.URL)

	const want = "route true 200\nmistake 502 demo\nkey 401 200\nlimit 3 200 200 200 429\nusage 5 1 0\n"
	join, found := strings.CutPrefix(out, want)
	if !found {
		t.Fatalf("the tutorial printed:\n%s\nwant:\n%s", out, want)
	}

	c.joinNode(join).awaitStatus("/demo", 429, headers{"apikey", "alice-key"})
}
