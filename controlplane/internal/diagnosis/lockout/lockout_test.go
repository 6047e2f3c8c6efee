package lockout

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/plugins"
)

// The control plane runs access lists, so one that calls a server or reads the request must never count as one.
func TestWhichPluginsAreJudged(t *testing.T) {
	var lists, logins []string
	for _, p := range plugins.Bundled().Ordered() {
		if isAccessList(p) {
			lists = append(lists, p.Name)
		}
		if credentialsOf(p) != nil {
			logins = append(logins, p.Name)
		}
	}

	slices.Sort(logins)
	if want := []string{"acl"}; !slices.Equal(lists, want) {
		t.Errorf("access lists = %v, want %v", lists, want)
	}
	if want := []string{"basic-auth", "hmac-auth", "jwt", "key-auth", "oauth2"}; !slices.Equal(logins, want) {
		t.Errorf("logins with stored credentials = %v, want %v", logins, want)
	}
}

func TestLines(t *testing.T) {
	now := time.Date(2027, 1, 10, 12, 0, 0, 0, time.UTC)
	before := func(d time.Duration) int64 { return now.Add(-d).Unix() }
	route := func(name string) Route { return Route{Name: &name, Workspace: "default"} }

	r := Report{
		Refused: List{Total: 2, Consumers: 2, Callers: []Caller{
			{
				Consumer:   &Consumer{Username: new("initech")},
				Route:      route("orders"),
				Reason:     "not in the acl's groups",
				LastCallAt: before(2 * time.Hour),
				Calls:      1234,
			},
			{
				Consumer:   &Consumer{CustomID: new("globex")},
				Route:      route("stock"),
				Reason:     "the route is deleted",
				LastCallAt: before(30 * time.Hour),
				Calls:      17,
			},
		}},
		MayBeRefused: List{Total: 1201, Consumers: 1200, Anonymous: true, Callers: []Caller{
			{Route: Route{ID: "1", Workspace: "team"}, TakenBy: new(route("v2")), Reason: "denied by the acl", LastCallAt: before(0), Calls: 1},
		}},
		Takeovers:     []Takeover{{Route: route("v1"), TakenBy: route("v2"), LastCallAt: before(6 * time.Minute)}},
		Unjudged:      []Unjudged{{Guard: "opa", Routes: []Route{route("orders")}, Total: 3}},
		RecordedSince: new(before(72 * time.Hour)),
		RecordFull:    true,
	}
	const want = `2 consumers who call these routes would be refused:
  initech   orders   not in the acl's groups   last call 2 hours ago, about 1,200 calls
  globex    stock    the route is deleted      last call yesterday, 17 calls
1,200 consumers and anonymous callers of these routes may be refused, depending on the requests sent:
  (anonymous)   team/1   goes to route v2: denied by the acl   last call just now, 1 call
  ... and 1,200 more
Route v2 takes the requests of v1, last called 6 minutes ago.
Cannot be judged: opa on orders and 2 more routes.
Calls are recorded since 2027-01-07 12:00 UTC; the last minute may be missing. The record is full, and may lack callers.`
	if diff := cmp.Diff(want, strings.Join(r.Lines(now), "\n")); diff != "" {
		t.Errorf("Lines() (-want +got):\n%s", diff)
	}
}
