package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/kong/go-database-reconciler/pkg/file"

	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

// promotedDocument is what staging and production both have, each with its own IDs, which start with $ID.
// Staging also has the entities of promotedAdditions in place of the comments.
const promotedDocument = `_format_version: "3.0"
ca_certificates: [{id: 00000000-0000-4000-8000-000000000001, cert: $CA}]
services:
- {id: $ID01, name: shop, host: shop.test, routes: [{id: $ID02, name: orders, paths: [/orders]}]}
plugins:
- {id: $ID03, name: openid-connect, route: orders, config: {issuer: "https://id.test", audience_required: [api]}}
- {id: $ID04, name: rate-limiting, consumer_group: gold, config: {minute: 5}}
- {id: $ID05, name: request-termination, consumer_group: gold, enabled: false}
consumer_groups:
- {id: $ID06, name: gold}
# group
consumers:
- id: $ID07
  username: ann
  keyauth_credentials: [{id: $ID08, key: ann-key}]
  acls: [{id: $ID09, group: buyers}]
  oauth2_credentials: [{id: $ID10, name: app, client_id: ann, client_secret: ann-secret}]
  mtls_auth_credentials:
  - {id: $ID11, subject_name: ann.test}
  - {id: $ID12, subject_name: ann.shop.test, ca_certificate: 00000000-0000-4000-8000-000000000001}
- {id: $ID13, custom_id: "17"}
# consumer
consumer_group_consumers:
- {id: $ID14, consumer: ann, consumer_group: gold}
- {id: $ID15, consumer: $ID13, consumer_group: gold}
# membership
key_sets:
- {id: $ID16, name: signing}
# key set
keys:
- {id: $ID17, name: current, kid: one, set: signing, pem: {private_key: $KEY}}
- {id: $ID18, kid: two, set: signing, pem: {private_key: $KEY}}
# key
`

const (
	stagingIDs    = "11111111-0000-4000-8000-0000000000"
	productionIDs = "22222222-0000-4000-8000-0000000000"
)

var promotedAdditions = strings.NewReplacer(
	"# group\n", "- {id: "+stagingIDs+"21, name: silver}\n",
	"# consumer\n", "- {id: "+stagingIDs+"22, username: bob, mtls_auth_credentials: [{id: "+stagingIDs+"23, subject_name: bob.test}]}\n",
	"# membership\n", "- {consumer: bob, consumer_group: gold}\n- {consumer: ann, consumer_group: silver}\n",
	"# key set\n", "- {id: "+stagingIDs+"24, name: next}\n",
	"# key\n", "- {id: "+stagingIDs+"25, kid: three, set: next, pem: {private_key: $KEY}}\n",
)

// promotedCount is the number of entities in promotedAdditions.
const promotedCount = 7

// dumpBuild is one build's command, and two gateways of that build.
type dumpBuild struct {
	// name is "this build", or "the release".
	name, dir           string
	staging, production *cluster
	// promoted holds the entities that production must have after it got staging's dump.
	promoted map[string]any
}

// promotion is a dump of one build's staging by one build's command, and its apply to a production by a command.
type promotion struct {
	dumper, staging, applier, production *dumpBuild
}

// TestDumpBetweenReleases promotes staging to production with every combination of commands and gateways, of
// this build and the last release. Production gains what staging has added, and keeps its own IDs.
func TestDumpBetweenReleases(t *testing.T) {
	release := releaseBinaries(t)
	own, err := binDir()
	if err != nil {
		t.Fatal(err)
	}
	builds := []*dumpBuild{{name: "this build", dir: own}, {name: "the release", dir: release}}

	ca := tlstest.Issue(t, tlstest.Options{Name: "ca", CA: true})
	expand := func(document, ids string) string {
		return strings.NewReplacer("$ID", ids, "$CA", fmt.Sprintf("%q", ca.PEM), "$KEY", fmt.Sprintf("%q", ca.KeyPEM)).Replace(document)
	}
	added := promotedAdditions.Replace(promotedDocument)
	for _, b := range builds {
		b.staging = newClusterWithBinaries(t, b.dir, 0)
		b.staging.must("POST", "/config/sync", expand(added, stagingIDs), 200)
		b.production = newClusterWithBinaries(t, b.dir, 0)
		b.production.must("POST", "/config/sync", expand(added, productionIDs), 200)
		b.promoted = promotedEntities(b.production)
	}

	for _, staging := range builds {
		for _, dumper := range builds {
			p := promotion{dumper: dumper, staging: staging}
			path := p.dump(t)
			for _, p.production = range builds {
				for _, p.applier = range builds {
					p.production.production.must("POST", "/config/sync", expand(promotedDocument, productionIDs), 200)
					name := fmt.Sprintf("%s dumps %s, %s applies to %s", dumper.name, staging.name, p.applier.name, p.production.name)
					t.Run(name, func(t *testing.T) { p.apply(t, path) })
				}
			}
		}
	}
}

// dump returns the path of the dump. decK must read it.
func (p promotion) dump(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "dump.yaml")
	if out, err := newCLI(t).from(p.dumper.dir).try("dump", "--admin-url", p.staging.staging.base, path); err != nil {
		t.Fatalf("%s dumps %s: %v\n%s", p.dumper.name, p.staging.name, err, out)
	}
	if _, err := file.GetContentFromFiles([]string{path}, false); err != nil {
		t.Errorf("%s dumps %s: decK refuses it: %v", p.dumper.name, p.staging.name, err)
	}
	return path
}

func (p promotion) apply(t *testing.T, path string) {
	got := p.run(t, "apply", "--yes", path)
	want := syncCounts{Created: promotedCount}
	if got != want {
		t.Errorf("apply = %+v, want %+v", got, want)
	}
	ignored := cmpopts.IgnoreMapEntries(func(name string, _ any) bool {
		return name == "created_at" || name == "updated_at"
	})
	if diff := cmp.Diff(p.production.promoted, promotedEntities(p.production.production), ignored); diff != "" {
		t.Errorf("production's entities (-want +got):\n%s", diff)
	}
	if again := p.run(t, "diff", path); again != (syncCounts{}) {
		t.Errorf("diff after apply = %+v, want no change", again)
	}
}

// run runs the applier's diff or apply against production.
func (p promotion) run(t *testing.T, args ...string) (counts syncCounts) {
	t.Helper()
	out, err := newCLI(t).from(p.applier.dir).try(append(args, "--json", "--admin-url", p.production.production.base)...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", args[0], err, out)
	}
	_, result, _ := strings.Cut(out, "{\n") // warnings come first
	if err := json.NewDecoder(strings.NewReader("{" + result)).Decode(&counts); err != nil {
		t.Fatalf("%s: %v\n%s", args[0], err, out)
	}
	return counts
}

func promotedEntities(c *cluster) map[string]any {
	lists := map[string]any{}
	for _, path := range []string{
		"/services", "/routes", "/plugins", "/consumers", "/consumer_groups", "/consumer_groups/gold/consumers",
		"/consumer_groups/silver/consumers", "/key-auths", "/acls", "/oauth2", "/mtls-auths", "/key-sets", "/keys",
	} {
		lists[path] = c.get(path).json()
	}
	return lists
}

// A release stores no cache_tokens_salt, or the default one from a newer dump. After an upgrade both mean the
// same, so no file rewrites the plugin, and nodes get nothing that could end a session.
func TestUpgradeFromReleaseKeepsTheSalt(t *testing.T) {
	const plugin = `{"name": "openid-connect", "config": {"issuer": "https://id.test", "cache_tokens_salt": %s}}`
	const document = `{"_format_version": "3.0", "services": [
	  {"name": "a", "host": "a.test", "plugins": [` + plugin + `]},
	  {"name": "b", "host": "b.test", "plugins": [` + plugin + `]}]}`
	c := newClusterWithBinaries(t, releaseBinaries(t), 0)
	c.must("POST", "/config", fmt.Sprintf(document, `null`, `"sluice"`), 201)
	c.control.stop()
	c.control.dir = ""
	c.control.start()
	c.awaitAdminAPI()

	for _, text := range []string{fmt.Sprintf(document, `null`, `null`), c.cli().must("dump")} {
		if out, err := newCLI(t).withInput(text).try("diff", "--exit-code", "--admin-url", c.base, "-"); err != nil {
			t.Errorf("diff: %v\n%s\nof:\n%s", err, out, text)
		}
	}
}
