package ops

import (
	"context"
	"errors"
	"io"
	"testing"
)

// TestRevokeByName: the Admin API takes a plus sign in a path for a space.
func TestRevokeByName(t *testing.T) {
	asked, stop := "", errors.New("asked")
	ask := func(_ context.Context, _, path string, _, _ any) error {
		asked = path
		return stop
	}
	if err := overAPI(t.Context(), ask, tokenWords{verb: "revoke", name: "a+b c/d"}, io.Discard); !errors.Is(err, stop) {
		t.Fatal(err)
	}
	if want := "/admin-tokens/a%2Bb+c%2Fd"; asked != want {
		t.Errorf("asked for %s, want %s", asked, want)
	}
}
