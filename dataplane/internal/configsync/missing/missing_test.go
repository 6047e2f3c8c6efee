package missing

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
)

// lines has one entity per line: kind, ID and body. A store's own prefix of IDs replaces each @.
var lines = []string{
	`workspace_names @w {"name":"team"}`,
	`services @s {"host":"a","name":"shop"}`,
	`services @t {"host":"a","name":"shop","ws_id":"@w"}`,
	`routes @r {"name":"cart","service":{"id":"@s"}}`,
	`routes @u {"created_at":"@","paths":["/u"],"service":{"id":"@s"}}`,
	`routes @v {"paths":["/v"],"service":{"id":"@s"}}`,
	`consumers @c {"username":"42"}`,
	`consumers @d {"custom_id":"42"}`,
	`plugins @g {"name":"acl"}`,
	`plugins @p {"name":"acl","route":{"id":"@r"}}`,
	`plugins @q {"name":"acl","route":{"id":"@u"}}`,
	`plugins @x {"name":"acl","ws_id":"@w"}`,
}

func storeOf(prefix string, lines []string) (out []config.Change) {
	for _, line := range lines {
		words := strings.Fields(strings.ReplaceAll(line, "@", prefix))
		out = append(out, config.Change{Op: config.Put, Kind: words[0], ID: words[1], Body: []byte(words[2])})
	}
	return out
}

func TestNoEntityStandsInForAnother(t *testing.T) {
	for _, prefix := range []string{"blue", "green"} {
		for i := 1; i < len(lines); i++ {
			o := Options{Served: storeOf("blue", lines), Offered: storeOf(prefix, slices.Delete(slices.Clone(lines), i, i+1))}
			if got := Find(o); got.Count == 0 || !strings.HasPrefix(got.First, o.Served[i].Kind) {
				t.Errorf("%s without %s: Find = %+v, want that entity first", prefix, lines[i], got)
			}
			o.NamedWorkspacesOnly = true
			if got, want := Find(o).Count > 0, strings.Contains(lines[i], "ws_id"); got != want {
				t.Errorf("%s without %s: a named workspace lacks something = %t, want %t", prefix, lines[i], got, want)
			}
		}
	}
}

func TestEditsAndAdditionsLackNothing(t *testing.T) {
	served := append(slices.Clone(lines), `target_marks @m {"healthy":true}`)
	offered := append(slices.Clone(lines), `services @n {"name":"new"}`)
	offered[1] = `services @s {"host":"edited","name":"shop"}`
	if got := Find(Options{Served: storeOf("blue", served), Offered: storeOf("green", offered)}); got.Count != 0 {
		t.Errorf("Find = %v, want nothing", got)
	}
}
