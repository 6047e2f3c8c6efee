package e2e

import (
	"fmt"
	"strings"
	"testing"
)

// Only the data plane can read the secret. The problem follows its rotations.
func TestProblemOfSecretThatIsNotUTF8(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	saveText(t, dir+"/raw", "s3cr3t\xff")
	saveText(t, dir+"/json", "{\"key\":\"s3cr3t\xff\"}")

	c := newCluster(t, 1)
	c.must("POST", "/vaults", object{"name": "fs", "prefix": "my", "config": object{"prefix": dir, "ttl": 1}}, 201)
	c.must("POST", "/plugins", object{"name": "session", "config": object{"secret": "{vault://my/raw}"}}, 201)
	c.must("POST", "/plugins", object{"name": "rate-limiting", "config": object{"hour": 1, "redis": object{"password": "{vault://my/json/key?ttl=1}"}}}, 201)

	await := func(references ...string) {
		t.Helper()
		eventually(t, 3*waitTimeout, func() error {
			list := string(c.get("/clustering/problems").body)
			if strings.Contains(list, "s3cr3t") {
				t.Fatalf("the problems show the secret: %s", list)
			}
			for _, reference := range references {
				if !strings.Contains(list, "the secret of "+reference) {
					return fmt.Errorf("the problems are %s, want one about %s", list, reference)
				}
			}
			if got := strings.Count(list, `"check":"changed_secret","severity":"error"`); got != len(references) {
				return fmt.Errorf("the problems are %s, want %d changed secrets", list, len(references))
			}
			return nil
		}, c.control)
	}
	await("{vault://my/raw}", "{vault://my/json/key}")
	saveText(t, dir+"/raw", "s3cr3té")
	await("{vault://my/json/key}")
}
