package catalog_test

import "testing"

func TestIdentityIsStated(t *testing.T) {
	const service = `"services": [{"name": "old", "host": "h"}]`
	const ann = `"consumers": [{"username": "ann", "custom_id": "1"}]`
	app := func(fields string) string {
		return ann + `, "oauth2_credentials": [{"consumer": "ann", "name": "app", ` + fields + `}]`
	}
	newFixture(t).checkSyncs([]syncCase{
		{
			name: "same URL", stored: service, document: `"services": [{"name": "new", "url": "http://h:80"}]`,
			want: "+new -old", warning: "for a rename, give it that id",
		},
		{name: "same paths", stored: `"routes": [{"name": "old", "paths": ["/"]}]`, document: `"routes": [{"name": "new", "paths": ["/"]}]`, want: "+new -old"},
		{name: "no name", stored: `"services": [{"host": "h"}]`, document: `"services": [{"url": "http://h:80", "retries": 1}]`, want: "~services"},
		{name: "first name", stored: `"services": [{"host": "h"}]`, document: service, want: "~services"},
		{name: "other URL", stored: service, document: `"services": [{"name": "new", "url": "http://h:81"}]`, want: "+new -old"},
		{name: "original stays", stored: service, document: `"services": [{"name": "new", "host": "h"}, {"name": "old", "host": "h"}]`, want: "+new"},
		{name: "two new", stored: service, document: `"services": [{"name": "a", "host": "h"}, {"name": "b", "host": "h"}]`, want: "+a +b -old"},
		{name: "two deleted", stored: `"services": [{"name": "a", "host": "h"}, {"name": "b", "host": "h"}]`, document: service, want: "+old -a -b"},
		{
			name: "old name reused", stored: `"consumers": [{"id": "` + syncedID + `", "username": "ann"}]`, want: "+ann ~ann",
			document: `"consumers": [{"username": "ann"}, {"id": "` + syncedID + `", "username": "anna"}]`,
		},
		{name: "same custom_id", stored: ann, document: `"consumers": [{"username": "anna", "custom_id": "1"}]`, want: "~ann"},
		{name: "no custom_id", stored: `"consumers": [{"username": "bob"}]`, document: `"consumers": [{"username": "eve"}]`, want: "+eve -bob"},
		{name: "merge", stored: ann, document: `"consumers": [{"username": "eve", "custom_id": "1"}]`, merge: true, refused: "UNIQUE"},
		{name: "generated client_id", stored: app(`"tags": ["a"]`), document: app(`"tags": ["b"]`), want: "~app"},
		{name: "new client_id", stored: app(`"client_id": "a"`), document: app(`"client_id": "b"`), want: "+app -app"},
	})
}
