package balancer_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

func TestSessionBelongsToOneUpstream(t *testing.T) {
	upstream := func(id string) *fixture {
		return newUpstream(t, &entity.Upstream{ID: id, Algorithm: "sticky-sessions", StickySessionsCookie: "c"}, targets(1, 1))
	}
	x := &pdk.Exchange{}
	pick(t, upstream("own"), x, nil)
	cookie, _, _ := strings.Cut(x.HashCookieLine, ";")
	x.Request.Header.Add("Cookie", "c=foreign; "+cookie)
	for id, want := range map[string]bool{"own": true, "other": false} {
		if got := upstream(id).HasSession(&x.Request.Header); got != want {
			t.Errorf("%s upstream: HasSession = %t, want %t", id, got, want)
		}
	}
}

func TestCookieSignatureIsValidForOneTarget(t *testing.T) {
	u := newUpstream(t, &entity.Upstream{Algorithm: "sticky-sessions", StickySessionsCookie: "c"}, targets(1, 1))
	issue := func() string {
		x := &pdk.Exchange{}
		pick(t, u, x, nil)
		cookie, _, _ := strings.Cut(x.HashCookieLine, ";")
		return cookie
	}
	first := issue()
	second := issue()
	half := len(first) / 2
	var header pdk.Header
	header.Add("Cookie", first[:half]+second[half:])
	if u.HasSession(&header) {
		t.Error("HasSession = true for halves of two targets' cookies, want false")
	}
}
