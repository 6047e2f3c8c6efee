package acme

import (
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
)

const sixDays = 160 * time.Hour

func newProfilePebble(t *testing.T) *pebble {
	return startPebble(t, map[string]time.Duration{"classic": 90 * day, "tlsserver": 45 * day, "shortlived": sixDays}, "")
}

func TestAProfileSelectsTheLifetime(t *testing.T) {
	t.Parallel()
	h := newIssuedFleet(t, newProfilePebble(t))
	for profile, want := range map[string]time.Duration{"classic": 90 * day, "tlsserver": 45 * day, "shortlived": sixDays} {
		h.configure("profile", profile)
		h.expectRenewal(h.newRenewer(), false)

		previous, _ := h.certificate()
		h.must(h.job().issueWithLock(t.Context(), "a.test", previous))
		h.expire(lockPrefix + "a.test")
		_, leaf := h.certificate()
		if got := leaf.NotAfter.Sub(leaf.NotBefore).Round(time.Minute); got != want {
			t.Errorf("%s: got a lifetime of %v, want %v", profile, got, want)
		}

		r := h.newRenewer()
		h.expectRenewal(r, false)
		if due := time.Until(r.dueTime(h.job().config)); due < want/2 || due > want-2*day {
			t.Errorf("%s: the renewal is due in %v, want it in the second half, and two days before the expiry", profile, due)
		}
	}
}

func TestAnUnknownProfileIsNamed(t *testing.T) {
	t.Parallel()
	p := newProfilePebble(t)
	h := newIssuedFleet(t, p)
	h.configure("profile", "short")
	expectError(t, h.job().issueWithLock(t.Context(), "a.test", nil), `config.profile is "short", but the CA offers only classic, shortlived, tlsserver`)
	if got := p.orders.Load(); got != 1 {
		t.Errorf("got %d orders, want only the one without a profile", got)
	}

	for _, meta := range []*acme.DirectoryMeta{nil, {}} {
		ca := caClient{directory: acme.Directory{Meta: meta}}
		expectError(t, ca.checkProfile("shortlived"), "the CA offers no profiles")
		h.must(ca.checkProfile(""))
	}
}
