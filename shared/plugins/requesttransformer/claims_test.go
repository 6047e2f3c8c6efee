package requesttransformer

import (
	"slices"
	"testing"
)

func TestLogsMaskOnlyClaimsThatAreCredentials(t *testing.T) {
	got := secretNames([]byte(`{"add":{"headers":["A:$(access_token.claims.sub)","B:$(access_token.claims.password)"]}}`)).Local
	if !slices.Equal(got, []string{"B"}) {
		t.Errorf("got the secret names %q, want only B", got)
	}
}
