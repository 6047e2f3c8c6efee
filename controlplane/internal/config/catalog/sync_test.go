package catalog_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// syncCase is a document, and what applying it to a stored one does. Both are in JSON, without the outer braces.
type syncCase struct {
	name, stored, document string
	selection              bulk.Selection
	sync                   bulk.Sync
	merge                  bool
	// want lists the created (+), deleted (-) and updated (~) entities by stored name, or else by kind.
	want string
	// refused and warning are parts of the expected error and warnings.
	refused, warning string
}

// checkSyncs previews each case. One without a stored document uses what the store already has.
func (w *fixture) checkSyncs(cases []syncCase) {
	w.t.Helper()
	for _, c := range cases {
		if c.stored != "" {
			w.load("{" + c.stored + "}")
		}

		var warnings string
		d := w.document("{" + c.document + "}")
		d.Selection = c.selection
		d.Merge = c.merge
		d.Warn = func(warning review.Warning) { warnings += warning.Message + "\n" }
		ctx := w.t.Context()
		if !c.merge {
			ctx = bulk.WithSync(ctx, &c.sync)
		}

		preview, err := w.Preview(ctx, d)
		if (err == nil) != (c.refused == "") || !strings.Contains(refusal(err), c.refused) {
			w.t.Errorf("%s: got the refusal %q, want %q", c.name, refusal(err), c.refused)
		}
		if err != nil {
			continue
		}

		if got := summarizeSync(preview.Changes); got != c.want {
			w.t.Errorf("%s: got the changes %q, want %q", c.name, got, c.want)
		}
		if !strings.Contains(warnings, c.warning) {
			w.t.Errorf("%s: got the warnings %q, want %q", c.name, warnings, c.warning)
		}
	}
}

// summarizeSync formats changes as syncCase.want.
func summarizeSync(changes []store.Change) string {
	list := make([]string, 0, len(changes))
	for _, change := range changes {
		sign := "~"
		body := change.Before
		if change.Body == nil {
			sign = "-"
		} else if change.Before == nil {
			sign = "+"
			body = change.Body
		}
		name := change.Kind
		for _, field := range []string{"name", "username"} {
			if value, ok := schema.Peek(body, field)[field].(string); ok {
				name = value
			}
		}
		list = append(list, sign+name)
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// syncTo applies a document to a workspace, as the apply command does.
func (w *fixture) syncTo(workspace, document string, s *bulk.Sync) error {
	d := w.document(document)
	d.Workspace = workspace
	_, err := w.Declare(bulk.WithSync(w.t.Context(), s), d)
	return err
}

func TestSyncDeletesOnlyItsScope(t *testing.T) {
	w := newFixture(t)
	other := w.workspace("other")
	other.insert("vaults", schema.Object{"name": "env", "prefix": "theirs"})

	cert, key := newKeyPair(t)
	certificate := func(tag, sniTag string) string {
		return fmt.Sprintf(`"certificates": [{"id": %[1]q, "cert": %[2]q, "key": %[3]q, "tags": [%[4]q]}],
			"snis": [{"name": "a.test", "certificate": %[1]q, "tags": [%[5]q]}]`, syncedID, cert, key, tag, sniTag)
	}
	const acme = "managed-by-acme"
	const vault = `"vaults": [{"name": "env", "prefix": "ours"}]`
	const mixed = vault + `, "services": [{"name": "s", "host": "h"}], "listeners": [{"name": "l", "port": 9000, "protocol": "http"}]`
	const byHost = vault + `, "services": [{"name": "a", "host": "ours"}, {"name": "b", "host": "theirs"}]`

	reserving := bulk.Sync{Reserved: func(_ *schema.Schema, o schema.Object, vaults []string) string {
		if o["name"] == "key-auth" || o["name"] == "operator" || slices.Contains(vaults, schema.GetString(o, "host")) {
			return "reserved entity"
		}
		return ""
	}}

	w.checkSyncs([]syncCase{
		{name: "everything", stored: mixed, want: "-env -l -s"},
		{name: "global kinds", stored: mixed, sync: bulk.Sync{WorkspaceOnly: true}, want: "-env -s"},
		{name: "vaults", stored: mixed, sync: bulk.Sync{KeepVaults: true}, want: "-l -s"},
		{name: "ACME certificate", stored: certificate(acme, acme)},
		{name: "similar tag", stored: certificate("not-"+acme, acme), want: "-a.test -certificates"},
		{name: "ACME tag on a service", stored: `"services": [{"name": "s", "host": "h", "tags": ["managed-by-acme"]}]`, want: "-s"},
		{name: "reserved by the workspace's vault", stored: byHost, document: vault, sync: reserving, want: "-b"},
		{
			name: "parent of a reserved entity", sync: reserving, refused: "only an operator",
			stored: `"services": [{"name": "s", "host": "h"}], "plugins": [{"name": "key-auth", "service": "s"}]`,
		},
		{
			name: "lookalike of a reserved entity", sync: reserving, want: "+mine",
			stored:   `"services": [{"name": "operator", "host": "h"}]`,
			document: `"services": [{"name": "mine", "host": "h"}]`,
		},
	})
}

func TestSyncFailsIfItsScopeChangedSinceTheDiff(t *testing.T) {
	const document = `{"services": [{"name": "a", "host": "new"}, {"name": "b", "host": "b"}]}`
	w := newFixture(t)
	for _, c := range []struct {
		name, workspace, services string
		want                      error
	}{
		{"another workspace", "other", `{"name": "a", "host": "x"}`, nil},
		{"edit", "default", `{"name": "a", "host": "x"}, {"name": "b", "host": "b"}`, bulk.ErrScopeChanged},
		{"deletion", "default", `{"name": "a", "host": "a"}`, bulk.ErrScopeChanged},
		{"addition", "default", `{"name": "a", "host": "a"}, {"name": "b", "host": "b"}, {"host": "c"}`, bulk.ErrScopeChanged},
	} {
		w.load(`{"services": [{"name": "a", "host": "a"}, {"name": "b", "host": "b"}]}`)
		var diff, between bulk.Sync
		if _, err := w.Preview(bulk.WithSync(t.Context(), &diff), w.document(document)); err != nil {
			t.Fatal(err)
		}

		if err := w.syncTo(c.workspace, `{"services": [`+c.services+`]}`, &between); err != nil {
			t.Fatal(err)
		}
		if between.Unchanged() {
			t.Errorf("%s: Unchanged = true, want false", c.name)
		}

		if id := diff.Changes[0].ID; !diff.Includes("services", id) {
			t.Errorf("%s: Includes(the edited service) = false, want true", c.name)
		}
		if err := w.syncTo("default", document, &bulk.Sync{Expect: diff.Fingerprint()}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}

func TestChangesOfASyncDoNotCancelOut(t *testing.T) {
	for _, tally := range []bulk.Tally{{Created: 1, Updated: 1}, {Created: 1, Deleted: 1}} {
		var s bulk.Sync
		s.Tally = tally
		if s.Unchanged() {
			t.Errorf("%+v: Unchanged = true, want false", tally)
		}
	}
}

func TestSyncOnlyShortensTheLifeOfAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		w.reopen(catalog.Options{})
		for _, step := range []struct {
			key       string
			ttl, want int64
		}{{"first", 100, 100}, {"first", 100, 90}, {"first", 500, 80}, {"first", 30, 30}, {"second", 100, 100}} {
			time.Sleep(10 * time.Second)
			document := annWithKey(fmt.Sprintf(`%q, "id": %q, "ttl": %d`, step.key, syncedID, step.ttl))
			if err := w.syncTo("default", document, &bulk.Sync{}); err != nil {
				t.Fatal(err)
			}
			got, err := w.Get(t.Context(), w.def("keyauth_credentials"), catalog.Key{ID: syncedID}, catalog.Scope{})
			if err != nil || got["ttl"] != step.want {
				t.Errorf("key %s with ttl %d: got %v seconds left (%v), want %d", step.key, step.ttl, got["ttl"], err, step.want)
			}
		}
	})
}

func TestLoadWithoutSyncKeepsTheLifeOfAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		w.reopen(catalog.Options{})
		for range 2 {
			w.load(annWithKey(`"k", "ttl": 100`))
			time.Sleep(30 * time.Second)
		}
		got, err := w.Get(t.Context(), w.def("keyauth_credentials"), catalog.Key{Value: "k"}, catalog.Scope{})
		if err != nil || got["ttl"] != int64(40) {
			t.Errorf("got %v seconds left (%v), want 40", got["ttl"], err)
		}
	})
}
