package catalog_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestDocumentKeepsValuesUnique(t *testing.T) {
	const id = `"id": "` + syncedID + `"`
	const stored = `"services": [{"name": "s", "host": "h"}], "plugins": [{"name": "key-auth"}]`
	newFixture(t).checkSyncs([]syncCase{
		{name: "identical unnamed entities", document: `"services": [{"host": "h"}, {"host": "h"}, {"host": "h"}]`, want: "+services +services +services"},
		{name: "ID twice", document: `"services": [{` + id + `, "host": "a"}, {` + id + `, "host": "b"}]`, refused: "already declared"},
		{name: "empty ID", document: `"services": [{"id": "", "host": "h"}]`, refused: "id:"},
		{name: "plugin twice", document: `"plugins": [{"name": "cors"}, {"name": "cors"}]`, refused: "already declared"},
		{name: "plugin twice, with an ID", document: `"plugins": [{"name": "cors"}, {` + id + `, "name": "cors"}]`, refused: "UNIQUE"},
		{name: "name of a kept entity", stored: stored, document: `"services": [{` + id + `, "name": "s", "host": "h"}]`, merge: true, refused: "UNIQUE"},
		{name: "scope of a kept plugin", stored: stored, document: `"plugins": [{` + id + `, "name": "key-auth"}]`, merge: true, refused: "UNIQUE"},
		{
			name: "values of deleted entities", stored: stored, want: "+key-auth +s -key-auth -s", warning: "replaces its namesake",
			document: `"services": [{` + id + `, "name": "s", "host": "h"}], "plugins": [{` + id + `, "name": "key-auth"}]`,
		},
	})
}

func TestReplaceCannotTakeAGlobalValueOfAnotherWorkspace(t *testing.T) {
	w := newFixture(t)
	cert, key := newKeyPair(t)
	w.workspace("other").insert("certificates", schema.Object{"cert": cert, "key": key, "snis": []any{"a.test"}})
	_, err := w.Replace(t.Context(), map[string][]schema.Object{
		"certificates": {{"id": numberedID(1), "cert": cert, "key": key}},
		"snis":         {{"id": numberedID(2), "name": "a.test", "certificate": refToNumber(1)}},
	})
	if !strings.Contains(refusal(err), "UNIQUE") {
		t.Errorf("got %v, want a unique violation", err)
	}
}
