package catalog_test

import (
	"testing"
)

func TestOnlyConsumersAndWhatTheyHoldGrantAccess(t *testing.T) {
	w := newFixture(t)
	for kind, want := range map[string]bool{
		"consumers": true, "keyauth_credentials": true, "acls": true, "consumer_group_consumers": true,
		"plugins": false, "routes": false, "unknown": false,
	} {
		if got := w.GrantsAccess(kind); got != want {
			t.Errorf("GrantsAccess(%s) = %t, want %t", kind, got, want)
		}
	}
}
