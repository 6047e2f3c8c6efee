package e2e

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// runGoPluginTutorial runs the page with its commands for a copy of the source; TestReleaseModules runs its go get.
// It also compiles the examples of docs/extend/go.md, and returns a folder with the tutorial's binary as both planes.
func runGoPluginTutorial(t *testing.T) string {
	source, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	env, err := goBuildEnv()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	h := &howTo{t: t, page: readDoc(t, goPluginTutorial), ports: map[string]string{}, timeout: 15 * time.Minute}
	h.env = append(env, "SOURCE="+source, "OUT="+dir, "EXAMPLES="+codeIn(readDoc(t, "../../docs/extend/go.md"), "go"))
	h.install("go", "cp", "chmod")
	h.replace("go get "+module+"deploy/sluice@v1.2.3\n", codeIn(h.page, "bash"))
	h.epilogue = h.substitute(listMistakes) + `mkdir examples
		echo "package examples; $EXAMPLES" >examples/examples.go
		go build ./examples
		cp sluice "$OUT"
		for plane in control data; do
			printf '#!/bin/sh\nSLUICE_ROLE=%s_plane exec "%s/sluice" "$@"\n' $plane "$OUT" >"$OUT/sluice-${plane}plane"
		done
		chmod +x "$OUT"/*`
	h.run()
	return dir
}

// TestCustomPlugin follows the tutorial, and then deploys its binary as a cluster.
func TestCustomPlugin(t *testing.T) {
	t.Parallel()
	c := newClusterWithBinaries(t, runGoPluginTutorial(t), 1)
	c.addService("greeted", newEcho(t, "up").URL, "/greeted")
	// A node without the plugin reports that it is missing, and obeys its role.
	plain := c.newNode()
	plain.dir = ""
	plain.start()
	plain.awaitReady()
	r := c.must("POST", "/plugins", form("name", "hello"), 201, waitForAll)
	checkRefusal(c, r, plain)
	plain.must("GET", "/greeted", nil, 503)
	if got := c.nodes[0].get("/greeted", headers{"X-Name", "Ada"}).header.Get("X-Hello"); got != "Hello, Ada!" {
		t.Errorf("X-Hello = %q, want a greeting for Ada", got)
	}
	if fields := c.must("GET", "/schemas/plugins/hello", nil, 200).list("fields"); len(fields) != 2 {
		t.Errorf("the schema has the fields %v", fields)
	}
}

// checkRefusal checks the reports about a plugin that node n lacks. The plugin must be named in the
// write's response, in the revision's status and in the node list.
func checkRefusal(c *cluster, written *response, n *node) {
	c.t.Helper()
	name := ""
	var row map[string]any
	for label, r := range c.listNodes() {
		if strings.HasSuffix(label, strconv.Itoa(len(c.nodes))) {
			name, row = label, r
		}
	}

	id, _ := row["id"].(string)
	if got := written.header.Get("X-Sluice-Refused"); got != id || id == "" {
		c.t.Errorf("X-Sluice-Refused is %q, want %s", got, id)
	}

	// The write still waited for the other nodes.
	revision := c.get("/clustering/revisions/" + written.header.Get("X-Sluice-Revision"))
	refused := revision.list("refused")
	if len(refused) != 1 || refused[0]["id"] != id || len(revision.list("applied")) != len(c.nodes)-1 {
		c.t.Fatalf("the revision: %s", revision.body)
	}

	errs, _ := refused[0]["errors"].([]any)
	why, _ := errs[0].(map[string]any)
	if len(errs) != 1 || why["kind"] != "plugins" || why["name"] != "hello" || why["field"] != "name" ||
		!strings.Contains(fmt.Sprint(why["message"]), "does not have the plugin") || why["id"] != written.text("id") {
		c.t.Errorf("%s refuses because of %v", name, errs)
	}

	if reasons := written.header.Get("X-Sluice-Refused-Reasons"); !strings.Contains(reasons, written.text("id")) {
		c.t.Errorf("X-Sluice-Refused-Reasons is %q", reasons)
	}
	if held := c.awaitOneHeldBack(n, "hello", "blocking", "does not have the plugin"); fmt.Sprint(held["revision"]) != written.header.Get("X-Sluice-Revision") {
		c.t.Errorf("the node holds back %v", held)
	}
}
