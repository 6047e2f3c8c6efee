package declarative_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative/configtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func (g *gateway) dump(o configtest.Options) string {
	g.t.Helper()
	return g.dumpWith(o, bulk.DumpOptions{})
}

func (g *gateway) dumpWith(o configtest.Options, how bulk.DumpOptions) string {
	g.t.Helper()
	how.Tags = strings.Fields(o.Tag)
	file, err := declarative.ReadDump(bytes.NewReader(g.dumpResponse(o.Workspace, how)))
	g.check(err)
	var text strings.Builder
	g.check(file.WriteYAML(&text))
	wantSchemaAccepts(g.t, text.String())
	return text.String()
}

// dumpResponse returns a dump as the Admin API does.
func (g *gateway) dumpResponse(workspace string, how bulk.DumpOptions) []byte {
	g.t.Helper()
	var text bytes.Buffer
	g.check(g.WriteDump(bulk.WithSync(g.context(), &bulk.Sync{}), &text, workspace, how))
	return text.Bytes()
}

// withoutMembershipIDs keys each membership by its consumer and group, which are all that decK's format has of it.
func withoutMembershipIDs(entities map[string]schema.Object) map[string]schema.Object {
	out := map[string]schema.Object{}
	for key, e := range entities {
		if strings.HasPrefix(key, "consumer_group_consumers ") {
			key = fmt.Sprint(e["consumer"], e["consumer_group"])
			delete(e, "id")
		}
		out[key] = e
	}
	return out
}

func TestLawDumpRestoresTheSameGateway(t *testing.T) {
	ignoreAge := cmpopts.IgnoreMapEntries(func(name string, _ any) bool { return name == "created_at" })
	forEachSeed(t, func(t *testing.T, g *gateway, o configtest.Options) {
		o.IDs = o.Seed%3 != 0
		g.apply(configtest.Generate(t, o))
		if o.Seed%5 == 1 {
			_, err := g.c.Upgrade(t.Context())
			g.check(err)
		}
		dump := g.dump(o)
		g.wantChanges(dump)
		for _, d := range dialect.All() {
			restored := newGateway(t, d)
			restored.apply(dump)
			if diff := cmp.Diff(withoutMembershipIDs(g.entities()), withoutMembershipIDs(restored.entities()), ignoreAge); diff != "" {
				t.Errorf("restored under %s (-original +restored):\n%.3000s", d.Version(), diff)
			}
			g.restart(catalog.Options{Plugins: plugins.Bundled().Set, Dialect: d})
			g.wantChanges(dump)
			g.wantChanges(g.dump(o))
		}
	})
}

func TestDumpRestoresWhatOtherFilesReadDifferently(t *testing.T) {
	for _, document := range []string{
		formatLine + "_transform: false\nservices: [{name: s, host: h, retries: null}]",
		formatLine + "consumers: [{username: c, basicauth_credentials: [{username: u, password: p}]}]",
	} {
		g := newGateway(t, nil)
		g.apply(document)
		dump := g.dump(configtest.Options{})
		g.wantChanges(dump)

		restored := newGateway(t, nil)
		restored.apply(dump)
		restored.wantChanges(document)
	}
}

func TestDumpCanBeCopiedToAnotherWorkspace(t *testing.T) {
	g := newGateway(t, nil)
	o := configtest.Options{Workspace: "team", IDs: true, Filters: true}
	document := configtest.Generate(t, o)
	delete(document, "snis") // their names are unique across workspaces
	delete(document, "vaults")
	delete(document, "basicauth_credentials")
	g.apply(document)
	before := g.entities()

	copied := strings.Replace(g.dump(o), "_workspace: team", "_workspace: copy", 1)
	if got := g.apply(copied).Tally; got != (bulk.Tally{Created: len(before)}) {
		t.Errorf("changes = %+v, want %d new entities", got, len(before))
	}
	g.wantWarning("these IDs are from another workspace")
	g.wantChanges(copied)
	g.wantChanges(document)
	g.apply(formatLine + "_workspace: team")
	g.wantChanges(copied)

	g.apply(configtest.Generate(t, o))
	_, err := g.diff(strings.Replace(g.dump(o), "_workspace: team", "_workspace: copy", 1))
	wantRefusal(t, err, "password: this hash works only with the consumer's id")
}

func TestOnlyWrittenIDsReplaceAnotherGatewaysOwn(t *testing.T) {
	const document = formatLine + "consumers: [{username: c, id: 0b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a0%d}]"
	staging := newGateway(t, nil)
	staging.apply(fmt.Sprintf(document, 1))
	production := newGateway(t, nil)
	production.apply(fmt.Sprintf(document, 2))

	production.wantChanges(staging.dumpWith(configtest.Options{}, bulk.DumpOptions{NoIDs: true}))
	production.wantChanges(staging.dump(configtest.Options{}))
	production.wantChanges(fmt.Sprintf(document, 1), "create consumers", "delete consumers")
	production.wantWarning("replaces its namesake")
}

func TestDumpHasOnlyTheIdentityThatARestoreNeeds(t *testing.T) {
	g := newGateway(t, nil)
	g.apply(formatLine + `
consumers: [{username: bob, created_at: 1}, {username: Bob, created_at: 2}, {username: eve, created_at: 3, keyauth_credentials: [{key: k}]}]
listeners: [{name: a, port: 81, created_at: 4}, {name: b, port: 81, hostname: b.test, created_at: 5}, {name: c, port: 82, created_at: 6}]
routes: [{name: r, paths: [/], created_at: 7, plugins: [{name: cors}]}]`)
	for olderWins, want := range map[bool]string{false: "2145", true: "21457"} {
		g.restart(catalog.Options{Plugins: plugins.Bundled().Set, OlderRouteWins: olderWins})
		dump := g.dump(configtest.Options{})
		var got strings.Builder
		for _, rest := range strings.Split(dump, "created_at: ")[1:] {
			got.WriteByte(rest[0])
		}
		if got.String() != want || strings.Contains(dump, " id: ") {
			t.Errorf("want the creation times %s and no ID in:\n%s", want, dump)
		}
	}
}

func TestDumpKeepsExistingIDsHoweverItTravels(t *testing.T) {
	const document = formatLine + "consumers: [{username: c, id: 0b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a0%d}]\n"
	staging := newGateway(t, nil)
	staging.apply(fmt.Sprintf(document, 1))
	dump := staging.dump(configtest.Options{})
	if strings.Contains(dump, "_info") {
		t.Errorf("got _info, whose unknown fields decK refuses, in:\n%s", dump)
	}
	asJSON := staging.dumpResponse("", bulk.DumpOptions{})
	object, err := schema.DecodeObject(asJSON)
	staging.check(err)
	if object["_info"] != nil {
		t.Errorf("got _info, whose unknown fields decK refuses, in the response %s", asJSON)
	}
	released := fmt.Sprintf(document, 1) + "_info: {keep_existing_ids: true}"

	production := newGateway(t, nil)
	production.apply(fmt.Sprintf(document, 2))
	for _, text := range []string{dump, string(asJSON), released} {
		production.wantChanges(text)
		dir := t.TempDir()
		production.check(os.WriteFile(filepath.Join(dir, "dump.yaml"), []byte(text), 0o600))
		production.check(os.WriteFile(filepath.Join(dir, "more.yaml"), []byte("_plugin_configs: {own: {}}"), 0o600))
		files, err := declarative.ReadFiles(t.Context(), []string{dir})
		production.check(err)
		production.wantChanges(string(files.JSON))
		if schema.Get(schema.Peek(files.JSON, "_info"), "_info.keep_existing_ids") != true {
			t.Errorf("got %s, want the flag in the merged _info", files.JSON)
		}
	}
	production.wantChanges(dump+"_info: {keep_existing_ids: false}", "create consumers", "delete consumers")
}
