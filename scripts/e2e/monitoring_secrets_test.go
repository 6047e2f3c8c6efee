package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Only the data plane can read the secret. It holds back the plugin until the secret is text.
func TestSecretThatIsNotUTF8IsNotUsed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	saveText(t, dir+"/raw", "s3cr3t\xff")
	saveText(t, dir+"/json", "{\"key\":\"s3cr3t\xff\"}")

	c := newCluster(t, 1)
	up := newEcho(t, "up")
	c.must("POST", "/vaults", object{"name": "fs", "prefix": "my", "config": object{"prefix": dir, "ttl": 1}}, 201)
	for name, reference := range map[string]string{"raw": "{vault://my/raw}", "json": "{vault://my/json/key}"} {
		c.addService(name, up.URL, "/"+name)
		c.must("POST", "/services/"+name+"/plugins", object{"name": "session", "config": object{"secret": reference}}, 201)
	}

	await := func(references ...string) {
		t.Helper()
		eventually(t, 3*waitTimeout, func() error {
			list := string(c.get("/clustering/problems").body)
			if strings.Contains(list, "s3cr3t") {
				t.Fatalf("the problems show the secret: %s", list)
			}
			for _, reference := range []string{"{vault://my/raw}", "{vault://my/json/key}"} {
				if want := slices.Contains(references, reference); strings.Contains(list, reference+": it is not UTF-8") != want {
					return fmt.Errorf("the problems are %s, want one about %s: %t", list, reference, want)
				}
			}
			return nil
		}, c.control)
	}
	await("{vault://my/raw}", "{vault://my/json/key}")
	saveText(t, dir+"/raw", "s3cr3té")
	await("{vault://my/json/key}")
	c.nodes[0].awaitStatus("/raw", 200)
}
