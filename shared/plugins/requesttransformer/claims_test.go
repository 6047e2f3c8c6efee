package requesttransformer

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/runtimes/hostenv"
)

func TestLogsMaskOnlyClaimsThatAreCredentials(t *testing.T) {
	got := secretNames([]byte(`{"add":{"headers":["A:$(access_token.claims.sub)","B:$(access_token.claims.password)"]}}`)).Local
	if !slices.Equal(got, []string{"B"}) {
		t.Errorf("got the secret names %q, want only B", got)
	}
}

func TestRenameCannotTakeTheNameOfAClaim(t *testing.T) {
	for _, part := range []string{"headers", "querystring", "body"} {
		for to, wantRefusal := range map[string]bool{"user": true, "other": false} {
			config := fmt.Appendf(nil, `{"rename":{%[1]q:["old:%[2]s"]},"add":{%[1]q:["user:$(access_token.claims.sub)"]}}`, part, to)
			if _, err := Plugin.Instantiate(hostenv.Validating(nil, nil), config); (err != nil) != wantRefusal {
				t.Errorf("Instantiate(%s) = %v, want a refusal: %t", config, err, wantRefusal)
			}
		}
	}
}
