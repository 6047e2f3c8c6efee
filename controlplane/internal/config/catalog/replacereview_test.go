package catalog_test

import (
	"testing"
)

func TestDocumentWarnsOfCredentialsThatDoNotWorkAsWritten(t *testing.T) {
	key := func(fields string) string {
		return `"consumers": [{"username": "ann"}], "keyauth_credentials": [{"consumer": "ann", ` + fields + `}]`
	}
	const created = "+ann +keyauth_credentials"
	newFixture(t).checkSyncs([]syncCase{
		{name: "shell variable", document: key(`"key": "a-${KEY}"`), want: created, warning: "key: ${KEY} is not expanded"},
		{name: "variable in a list", document: key(`"key": "k", "tags": ["${TEAM}"]`), want: created, warning: "tags: ${TEAM}"},
		{name: "expired", document: key(`"key": "k", "expires_at": 1`), want: "+ann", warning: "left out"},
		{name: "expires a stored key", stored: key(`"key": "k"`), document: key(`"key": "k", "expires_at": 1`), want: "~keyauth_credentials"},
	})
}
