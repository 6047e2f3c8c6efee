package catalog_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// syncedID is the ID of an entity whose document gives it one.
const syncedID = "00000007-0000-4000-8000-000000000007"

func TestCopyToAnotherWorkspaceGetsItsOwnIDs(t *testing.T) {
	const ann = `"consumers": [{"id": "` + syncedID + `", "username": "ann"}]`
	const original = ann + `, "acls": [{"id": "` + syncedID + `", "group": "g", "consumer": {"id": "` + syncedID + `"}}]`

	w := newFixture(t)
	apply := func(workspace, document string, want bulk.Tally) {
		t.Helper()
		var s bulk.Sync
		if err := w.syncTo(workspace, "{"+document+"}", &s); err != nil || s.Tally != want {
			t.Fatalf("apply to %s: got %+v (%v), want %+v", workspace, s.Tally, err, want)
		}
	}

	apply("staging", original, bulk.Tally{Created: 2})

	anonymous := func(who string) string {
		return ann + `, "plugins": [{"name": "key-auth", "config": {"anonymous": "` + who + `"}}]`
	}
	withPassword := func(password string) string {
		return ann + `, "basicauth_credentials": [{"username": "login", "password": "` + password + `", "consumer": "` + syncedID + `"}]`
	}
	w.checkSyncs([]syncCase{
		{name: "password", document: withPassword("secret"), want: "+ann +login"},
		{name: "hash salted with the ID", document: withPassword("$kong-sha1$" + strings.Repeat("a", 40)), refused: "write the password itself"},
		{name: "name in a config", document: anonymous("ann"), want: "+ann +key-auth", warning: "another workspace"},
		{name: "ID in a config", document: anonymous(syncedID), refused: "another workspace"},
		{name: "merge", document: ann, merge: true, refused: "primary key"},
	})

	apply("default", original, bulk.Tally{Created: 2})
	apply("default", original, bulk.Tally{})
	apply("staging", "", bulk.Tally{Deleted: 2})
	apply("default", original, bulk.Tally{})
}

func TestInventedIDDoesNotReplaceAStoredEntity(t *testing.T) {
	w := newFixture(t)
	w.insert("consumers", schema.Object{"custom_id": "1"})
	d := w.document(`{"consumers": [{"id": "` + syncedID + `", "custom_id": "1"}], "acls": [{"group": "g", "consumer": "` + syncedID + `"}]}`)
	d.InventedIDs = map[string]bool{syncedID: true}
	got, err := w.Declare(bulk.WithSync(t.Context(), &bulk.Sync{}), d)
	if want := (bulk.Tally{Created: 1}); err != nil || got.Tally != want {
		t.Errorf("got %+v (%v), want %+v", got.Tally, err, want)
	}
}
