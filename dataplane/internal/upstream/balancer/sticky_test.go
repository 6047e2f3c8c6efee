package balancer_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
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

// browser keeps the cookies of one site.
type browser struct{ *cookiejar.Jar }

func newBrowser() browser {
	jar, _ := cookiejar.New(nil)
	return browser{jar}
}

// visit returns the address that serves a request, and the name of the cookie that it sets, if any.
func (b browser) visit(t *testing.T, u *fixture) (address, cookie string) {
	t.Helper()
	page := &url.URL{Scheme: "http", Host: "site.test", Path: "/app/page"}
	x := &pdk.Exchange{}
	for _, c := range b.Cookies(page) {
		x.Request.Header.Add("Cookie", c.String())
	}

	address = pick(t, u, x, nil).Address
	if c, err := http.ParseSetCookie(x.HashCookieLine); err == nil {
		b.SetCookies(page, []*http.Cookie{c})
		cookie = c.Name
	}
	return address, cookie
}

func stickyUpstream(b *balancer.Balancer, id, path string) *fixture {
	e := &entity.Upstream{ID: id, Algorithm: "sticky-sessions", StickySessionsCookie: "c", StickySessionsCookiePath: path}
	return newFixture(b, e, targets(1, 1, 1))
}

func TestUpstreamsWithOneCookieKeepTheirClients(t *testing.T) {
	var nodes [2][]*fixture
	for i := range nodes {
		b := newBalancer(t, balancer.Options{})
		for j, path := range []string{"", "/", "", "/app", "/app"} {
			nodes[i] = append(nodes[i], stickyUpstream(b, fmt.Sprint("u", j), path))
		}
	}

	random := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		client := newBrowser()
		first := map[int]string{}
		for range 50 {
			upstream := random.IntN(len(nodes[0]))
			got, cookie := client.visit(t, nodes[random.IntN(len(nodes))][upstream])
			want, returning := first[upstream]
			if returning && (got != want || cookie != "") {
				t.Fatalf("upstream %d: got %s and the new cookie %q, want %s and none", upstream, got, cookie, want)
			}
			first[upstream] = got
		}
	}
}

func TestConfiguredCookieNameIsUsedUnlessItIsTaken(t *testing.T) {
	b := newBalancer(t, balancer.Options{})
	client := newBrowser()
	expectName := func(event string, u *fixture) {
		t.Helper()
		if _, got := client.visit(t, u); got != "c" {
			t.Errorf("%s: got the cookie %q, want c", event, got)
		}
	}

	deleted := stickyUpstream(b, "deleted", "")
	expectName("a new client", deleted)
	b.Drop(deleted.Upstream)
	u := stickyUpstream(b, "u", "")
	expectName("a deleted upstream's session", u)

	stickyUpstream(b, "rival", "")
	u.setTargets([]*entity.Target{{ID: "new", Target: "10.0.0.2:1", Weight: 1}})
	expectName("a removed target", u)
	expectName("another path", stickyUpstream(b, "deeper", "/app"))
}
