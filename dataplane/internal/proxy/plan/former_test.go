package plan_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

// writer gives each write a revision, and sends it as a delta or as a snapshot.
type writer struct {
	*fixture

	snapshots bool
	revision  uint64
	stored    map[string]config.Change
}

func newWriter(t testing.TB, snapshots bool) *writer {
	return &writer{fixture: newFixture(t), snapshots: snapshots, stored: map[string]config.Change{}}
}

func runWriters(t *testing.T, run func(*testing.T, *writer)) {
	t.Run("deltas", func(t *testing.T) { run(t, newWriter(t, false)) })
	t.Run("snapshots", func(t *testing.T) { run(t, newWriter(t, true)) })
}

func (w *writer) write(changes ...config.Change) {
	w.t.Helper()
	if w.snapshots {
		for _, c := range changes {
			w.stored[c.Kind+"/"+c.ID] = c
		}
		changes = nil
		for _, c := range w.stored {
			if c.Op == config.Put {
				changes = append(changes, c)
			}
		}
	}

	w.revision++
	if _, err := w.Apply(w.t.Context(), config.Update{Full: w.snapshots, To: config.Position{Revision: w.revision}, Changes: changes}); err != nil {
		w.t.Fatal(err)
	}
}

func query(method, host, path string) *router.Request {
	return &router.Request{Request: expression.Request{Protocol: "http", Method: method, Host: host, Path: path, Header: &pdk.Header{}}}
}

func (w *writer) lose(port uint16, q *router.Request) string {
	return w.Current().Former().CountUnmatched(false, port, q, new(router.Match))
}

func before(revision uint64, route string) string {
	return fmt.Sprintf("; before revision %d, route %s did", revision, route)
}

// A request without a route is counted exactly if an earlier plan had one for it, and for the last write that took it from that route.
func TestLostRequestsNameTheirWrite(t *testing.T) {
	hosts, paths, methods := []string{"a.test", "b.test", "c.test"}, []string{"/x", "/y", "~/z$"}, []string{"GET", "POST"}
	var queries []*router.Request
	for i := range 4 * 4 * 2 {
		queries = append(queries, query(methods[i/16], append(hosts, "other.test")[i/4%4], []string{"/x", "/y", "/z", "/.env"}[i%4]))
	}

	for seed := range uint64(300) {
		w := newWriter(t, seed%2 == 0)
		random := rand.New(rand.NewPCG(seed, 0))
		some := func(values []string) []string {
			return slices.DeleteFunc(slices.Clone(values), func(string) bool { return random.IntN(2) == 0 })
		}
		matching := func(q *router.Request) (ids []string) {
			for _, c := range w.Current().Explain(nil, q) {
				ids = append(ids, c.Route().ID)
			}
			return ids
		}

		w.write(put("services", "s", nil))
		had := make([][]string, len(queries))
		causes := make([]map[string]string, len(queries)) // the latest for each route
		for i := range causes {
			causes[i] = map[string]string{}
		}
		for range 12 {
			id := fmt.Sprint("r", random.IntN(3))
			switch random.IntN(6) {
			case 0:
				w.write(remove("routes", id))
			case 1:
				w.write(put("services", "s", object{"enabled": random.IntN(2) == 0}))
			default:
				w.write(put("routes", id, object{"service": ref("s"), "hosts": some(hosts), "paths": some(paths), "methods": some(methods)}))
			}

			for i, q := range queries {
				has := matching(q)
				for _, id := range had[i] {
					if !slices.Contains(has, id) {
						causes[i][id] = before(w.revision, id)
					}
				}
				had[i] = has
				if len(has) > 0 {
					continue
				}

				got := w.lose(0, q)
				if (got == "") != (len(causes[i]) == 0) || (got != "" && !slices.Contains(slices.Collect(maps.Values(causes[i])), got)) {
					t.Fatalf("seed %d, revision %d: %s %s%s got %q, want one of %q", seed, w.revision, q.Method, q.Host, q.Path, got, causes[i])
				}
			}
		}
	}
}

func TestLossesCoverAMinuteAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWriter(t, false)
		w.write(put("services", "s", nil), put("routes", "r", object{"name": "orders", "paths": []string{"/orders"}, "service": ref("s")}))
		w.write(put("routes", "r", object{"name": "orders", "paths": []string{"/orders", "/more"}, "service": ref("s")}))
		w.write(remove("routes", "r"))
		for range 90 {
			time.Sleep(time.Second)
			w.lose(0, query("GET", "a.test", "/orders/1"))
			w.lose(0, query("GET", "a.test", "/.env"))
		}

		time.Sleep(4 * time.Second)
		want := []plan.Loss{{Route: "r", Service: "s", Name: "orders", From: 2, Revision: 3, Age: 94, Lasted: 90, Requests: 61, ByPath: 61}}
		if diff := cmp.Diff(want, w.Current().Former().Losses(10)); diff != "" {
			t.Error(diff)
		}

		time.Sleep(3 * time.Minute)
		losses := w.Current().Former().Losses(10)
		if got := w.lose(0, query("GET", "a.test", "/orders")); got != "" || len(losses) > 0 {
			t.Errorf("after 4 minutes: got %q and %v, want nothing", got, losses)
		}
	})
}

func TestARestoredRouteHasNoLoss(t *testing.T) {
	runWriters(t, func(t *testing.T, w *writer) {
		route := put("routes", "r", object{"paths": []string{"/a"}})
		w.write(route)
		w.write(remove("routes", "r"))
		w.lose(0, query("GET", "a.test", "/a"))
		w.write(route)
		if losses := w.Current().Former().Losses(10); len(losses) > 0 {
			t.Errorf("got %v, want none", losses)
		}
	})
}

func TestRoutesAreLostWithTheirListener(t *testing.T) {
	runWriters(t, func(t *testing.T, w *writer) {
		listener := func(hostname string) config.Change {
			return put("listeners", "l", object{"name": "web", "port": 80, "protocol": "http", "hostname": hostname})
		}
		w.write(listener("a.test"), put("routes", "r", object{"paths": []string{"/a"}, "listeners": []string{"web"}}))
		w.write(listener("typo.test"))

		for port, want := range map[uint16]string{80: before(2, "r"), 81: "", 0: ""} {
			if got := w.lose(port, query("GET", "a.test", "/a")); got != want {
				t.Errorf("port %d: got %q, want %q", port, got, want)
			}
		}
	})
}

func TestFailedHandshakesNameTheirWrite(t *testing.T) {
	ca := tlstest.Issue(t, tlstest.Options{Name: "ca", CA: true})
	certificate := func(id string, issuer *tlstest.Certificate, host string) config.Change {
		c := tlstest.Issue(t, tlstest.Options{Name: "leaf", Issuer: issuer, Hosts: []string{host}})
		return put("certificates", id, object{"cert": c.PEM, "key": c.KeyPEM})
	}
	sni := func(name, certificate string) config.Change {
		return put("snis", "n", object{"name": name, "certificate": ref(certificate)})
	}
	listener := func(verify string) config.Change {
		return put("listeners", "l", object{"name": "web", "port": 443, "protocol": "https", "certificates": []string{"c"}, "verify_client": verify})
	}

	for name, test := range map[string]struct {
		setup, change config.Change
		isLost        bool
	}{
		"a deleted name":           {sni("a.test", "c"), remove("snis", "n"), true},
		"a deleted wildcard":       {sni("*.test", "c"), remove("snis", "n"), true},
		"a deleted default":        {sni("*", "c"), remove("snis", "n"), true},
		"another deleted name":     {sni("b.test", "c"), remove("snis", "n"), false},
		"a mistyped name":          {sni("a.test", "c"), sni("typo.test", "c"), true},
		"a move to a renewal":      {sni("a.test", "c"), sni("a.test", "renewed"), false},
		"a renewal":                {sni("a.test", "c"), certificate("c", ca, "*.test"), false},
		"another issuer":           {sni("a.test", "c"), certificate("c", nil, "*.test"), true},
		"other names":              {sni("a.test", "c"), certificate("c", ca, "b.test"), true},
		"a listener's renewal":     {listener("off"), certificate("c", ca, "*.test"), false},
		"a listener's certificate": {listener("off"), certificate("c", nil, "*.test"), true},
		"a listener's policy":      {listener("off"), listener("required"), true},
	} {
		t.Run(name, func(t *testing.T) {
			runWriters(t, func(t *testing.T, w *writer) {
				w.write(certificate("c", ca, "*.test"), certificate("renewed", ca, "*.test"), test.setup)
				w.write(test.change)
				former := w.Current().Former()
				former.CountHandshake("A.test.")
				former.CountTLSFailure("A.test.")
				former.CountTLSFailure("scanner.example")

				got := former.Losses(10)
				isLost := len(got) == 1 && got[0].Certificate == "c" && got[0].Revision == 2 && got[0].Requests == 1 && got[0].Handshakes == 1
				if isLost != test.isLost || (!isLost && len(got) > 0) {
					t.Errorf("got %+v, want a loss: %t", got, test.isLost)
				}
			})
		})
	}
}

func TestFormerRoutesAreBoundedAndKeepNoPlan(t *testing.T) {
	w := newWriter(t, false)
	route := func(i int) config.Change {
		var hosts []string
		for host := range 1000 {
			hosts = append(hosts, fmt.Sprintf("h%d.test", host))
		}
		return put("routes", fmt.Sprint("r", i), object{"hosts": hosts, "paths": []string{fmt.Sprintf("/%d/", i)}})
	}

	const routes = 60
	var oldPlan weak.Pointer[plan.Plan]
	var oldRoute weak.Pointer[entity.Route]
	for i := range routes {
		id := fmt.Sprint("r", i)
		w.write(route(i))
		oldPlan = weak.Make(w.Current())
		oldRoute = weak.Make(w.Current().ByID(entity.Routes("", nil), id).(*entity.Route))
		w.write(remove("routes", id))
	}
	testkit.WaitFor(t, "the old plan and route to be collected", func() bool {
		runtime.GC()
		return oldPlan.Value() == nil && oldRoute.Value() == nil
	})

	oldest := w.lose(0, query("GET", "h1.test", "/0/"))
	newest := w.lose(0, query("GET", "h1.test", fmt.Sprintf("/%d/", routes-1)))
	if oldest != "" || !strings.Contains(newest, fmt.Sprint("r", routes-1)) {
		t.Errorf("got %q for the oldest route and %q for the newest, want only the newest", oldest, newest)
	}

	var m router.Match
	for _, q := range []*router.Request{query("GET", "h1.test", "/.env"), query("GET", "h1.test", fmt.Sprintf("/%d/", routes-1))} {
		if n := testing.AllocsPerRun(100, func() { w.Current().Former().CountUnmatched(false, 0, q, &m) }); n > 0 {
			t.Errorf("%s: %v allocations, want none", q.Path, n)
		}
	}
}

// BenchmarkFormer measures a write and a request after a burst of single deletions.
func BenchmarkFormer(b *testing.B) {
	for _, deleted := range []int{10, 10_000} {
		w := newWriter(b, false)
		next := 0
		createAndDelete := func() {
			next++
			w.write(put("routes", fmt.Sprint("r", next), object{"paths": []string{fmt.Sprintf("/%d/", next)}}))
			w.write(remove("routes", fmt.Sprint("r", next)))
		}
		for range deleted {
			createAndDelete()
		}

		for name, path := range map[string]string{"scanner": "/.env", "lost": "/5/"} {
			b.Run(fmt.Sprint(name, "/", deleted), func(b *testing.B) {
				q, m := query("GET", "a.test", path), new(router.Match)
				for b.Loop() {
					w.Current().Former().CountUnmatched(false, 0, q, m)
				}
			})
		}
		b.Run(fmt.Sprint("writes/", deleted), func(b *testing.B) {
			for b.Loop() {
				createAndDelete()
			}
		})
	}
}
