package catalog_test

import (
	"testing"
)

func TestDocumentKeepsValuesUnique(t *testing.T) {
	const id = `"id": "` + syncedID + `"`
	const stored = `"services": [{"name": "s", "host": "h"}], "plugins": [{"name": "key-auth"}]`
	newFixture(t).checkSyncs([]syncCase{
		{name: "identical unnamed entities", document: `"services": [{"host": "h"}, {"host": "h"}, {"host": "h"}]`, want: "+services +services +services"},
		{name: "ID twice", document: `"services": [{` + id + `, "host": "a"}, {` + id + `, "host": "b"}]`, refused: "already declared"},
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
