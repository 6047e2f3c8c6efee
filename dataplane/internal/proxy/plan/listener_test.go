package plan_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// TestRoutesFollowTheirListeners moves routes between listeners at random, and checks every table after
// each update.
func TestRoutesFollowTheirListeners(t *testing.T) {
	runWithDeltasAndSnapshots(t, func(t *testing.T, n *node) {
		random, names, want := rand.New(rand.NewPCG(1, 2)), []string{"x", "y", "z"}, map[string][]string{}
		for round := range 200 {
			changes := []config.Change{put("services", "s", object{"host": fmt.Sprint(round)})}[:random.IntN(2)]
			for range 1 + random.IntN(3) {
				id := fmt.Sprint("r", random.IntN(6))
				if random.IntN(4) == 0 {
					delete(want, id)
					changes = append(changes, remove("routes", id))
					continue
				}
				want[id] = slices.DeleteFunc(slices.Clone(names), func(string) bool { return random.IntN(2) == 0 })
				changes = append(changes, put("routes", id, object{"expression": `http.path == "/` + id + `"`, "service": ref("s"), "listeners": want[id]}))
			}
			n.write(changes...)

			p := n.Current()
			if p.RouteCount() != 2+len(want) {
				t.Fatalf("round %d: %d routes for %v", round, p.RouteCount(), want)
			}

			service, _ := p.ByID(entity.Services, "s").(*entity.Service)
			for i := range 6 * 4 {
				id, name := fmt.Sprint("r", i/4), append(names, "")[i%4]
				listeners, served := want[id]
				var l *plan.Listener
				if served = served && len(listeners) == 0; name != "" {
					l, served = &plan.Listener{Entity: &entity.Listener{Name: name}}, slices.Contains(listeners, name)
				}
				r, ok := p.Match(l, &router.Request{Request: expression.Request{Path: "/" + id}}, new(router.Match))
				if ok != served || ok && (r.Entity.ID != id || r.Service.Entity != service) {
					t.Fatalf("round %d: %s on %q: got %+v for %v", round, id, name, r, want)
				}
			}
		}
	})
}

func TestHeldBackListeners(t *testing.T) {
	runWithDeltasAndSnapshots(t, func(t *testing.T, n *node) {
		listener := func(name string, age int, fields object) config.Change {
			fields["name"], fields["port"], fields["created_at"] = name, 443, -age
			return put("listeners", name, fields)
		}
		n.write(
			listener("wild", 9, object{"protocol": "tls_passthrough"}),
			listener("plain", 1, object{"protocol": "http", "hostname": "plain"}),
			listener("proxied", 1, object{"protocol": "tls_passthrough", "hostname": "proxied", "proxy_protocol": true}),
			listener("twin", 2, object{"protocol": "tls_passthrough"}),
			listener("future", 1, object{"protocol": "quic"}),
			listener("broken", 1, object{"protocol": "https", "hostname": "broken", "certificates": []string{"none"}}),
		)
		n.expect(nil, "broken blocking", "future omitted", "plain omitted", "proxied omitted", "twin omitted")
		if l := n.Current().Port(443).Listener("broken"); l.Entity.Name != "broken" || !l.Blocked {
			t.Errorf("a listener without a certificate lost its hostname to %s", l.Entity.Name)
		}
		n.write(remove("listeners", "wild"), remove("listeners", "broken"), remove("listeners", "future"))
		n.expect(nil, "plain omitted", "proxied omitted")
		if l := n.Current().Port(443).Listener("any"); l.Entity.Name != "twin" {
			t.Errorf("got listener %s", l.Entity.Name)
		}
	})
}

// TestListenerRouteChangeIsIncremental compares the memory that a change allocates with few and with many
// routes on a listener.
func TestListenerRouteChangeIsIncremental(t *testing.T) {
	const changes = 50
	route := func(i, priority int) config.Change {
		return put("routes", fmt.Sprint(i), object{
			"expression": fmt.Sprintf(`http.host == "h" && (http.path == "/%d" || http.path ^= "/%d/")`, i, i),
			"priority":   priority,
			"listeners":  []string{"l"},
		})
	}

	allocated := func(routes int) uint64 {
		n, all := newNode(t, false), []config.Change{put("listeners", "l", object{"name": "l", "port": 80, "protocol": "http"})}
		for i := range routes {
			all = append(all, route(i, 0))
		}
		n.write(all...)

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range changes {
			if _, err := n.Apply(t.Context(), config.Update{Changes: []config.Change{route(i, 1)}}); err != nil {
				t.Fatal(err)
			}
		}
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / changes
	}

	few, many := allocated(changes), allocated(5000)
	t.Logf("a change allocates %d bytes with 50 routes and %d with 5,000", few, many)
	if many > 3*few {
		t.Error("the cost of a change grows with the number of routes")
	}
}
