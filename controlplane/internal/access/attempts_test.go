package access_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

// wantGuesses checks how many of 100 wrong passwords from one address may be tried.
func wantGuesses(t *testing.T, a *access.Attempts, name string, knownBrowser bool, want int) {
	t.Helper()
	got := 0
	for range 100 {
		if _, ok := a.Reserve(name, netip.IPv6Loopback(), knownBrowser, time.Unix(1e9, 0)); ok {
			got++
		}
	}
	if got != want {
		t.Errorf("%s, known browser %t: got %d guesses, want %d", name, knownBrowser, got, want)
	}
}

func TestSuccessfulLoginUsesNoAttempt(t *testing.T) {
	var attempts access.Attempts
	refund, _ := attempts.Reserve("ann", netip.IPv6Loopback(), false, time.Unix(1e9, 0))
	refund()
	wantGuesses(t, &attempts, "ann", false, 5)
}

func TestSpellingsOfANameShareAttempts(t *testing.T) {
	var attempts access.Attempts
	wantGuesses(t, &attempts, "ann", false, 5)
	wantGuesses(t, &attempts, "Ann", false, 0)
}

func TestStrangersCannotLockOutAKnownBrowser(t *testing.T) {
	var attempts access.Attempts
	wantGuesses(t, &attempts, "ann", false, 5)
	address := netip.MustParseAddr("10.0.0.0")
	for range 5000 { // more than can be remembered
		address = address.Next()
		attempts.Reserve(address.String(), address, false, time.Unix(1e9, 0))
	}
	wantGuesses(t, &attempts, "bob", false, 0)
	wantGuesses(t, &attempts, "ann", true, 5)
}
