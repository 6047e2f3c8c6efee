package access_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func TestUserTokenMustFitAHeader(t *testing.T) {
	longest := strings.Repeat("t", 256)
	for token, want := range map[string]bool{"": false, " a": false, "a ": false, "a\nb": false, longest: true, longest + "t": false} {
		if _, err := access.NewUserToken(token); (err == nil) != want {
			t.Errorf("NewUserToken(%q) = %v, want valid = %t", token, err, want)
		}
	}
}

func TestTokensBelow22BytesAreGuessable(t *testing.T) {
	for length, want := range map[int]bool{0: false, 21: true, 22: false} {
		if got := access.IsGuessableToken(strings.Repeat("t", length)); got != want {
			t.Errorf("%d bytes: got %t, want %t", length, got, want)
		}
	}
}
