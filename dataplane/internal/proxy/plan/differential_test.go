package plan_test

import (
	"crypto/tls"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

type pemPair struct{ cert, key string }

func randomStep(d *rand.Rand, w model, pems []pemPair) []config.Change {
	changed := map[[2]string]config.Change{}
	set := func(kind, id string, n int, body object) {
		if n%2 == 1 && kind != "snis" && kind != "certificates" && kind != "ca_certificates" {
			body["ws_id"] = "w1"
		}
		if w[kind] == nil {
			w[kind] = map[string]object{}
		}
		w[kind][id] = body
		changed[[2]string{kind, id}] = put(kind, id, body)
	}

	del := func(kind, id string) {
		if w[kind][id] == nil {
			return
		}
		delete(w[kind], id)
		if _, ok := changed[[2]string{kind, id}]; ok {
			changed[[2]string{kind, id}] = remove(kind, id)
			return
		}
		changed[[2]string{kind, id}] = remove(kind, id)
	}

	has := func(kind, id string) bool { return w[kind][id] != nil }
	same := func(prefix string, n, of int) string { return fmt.Sprint(prefix, 2*d.IntN(of/2)+n%2) }
	some := func(list ...string) string { return list[d.IntN(len(list))] }

	for range 1 + d.IntN(8) {
		switch d.IntN(14) {
		case 0, 1:
			n := d.IntN(6)
			body := object{"host": "h", "name": fmt.Sprint("n", d.IntN(3), "-", n), "protocol": some("http", "https")}
			if c := fmt.Sprint("c", d.IntN(3)); has("certificates", c) && d.IntN(3) == 0 && body["protocol"] == "https" {
				body["client_certificate"] = ref(c)
			}
			if c := fmt.Sprint("ca", d.IntN(2)); has("ca_certificates", c) && d.IntN(3) == 0 && body["protocol"] == "https" {
				body["ca_certificates"] = []string{c}
			}
			if d.IntN(5) == 0 {
				body["enabled"] = false
			}
			set("services", fmt.Sprint("s", n), n, body)
		case 2, 3, 4:
			n := d.IntN(14)
			body := object{"created_at": d.IntN(3), "regex_priority": d.IntN(2)}
			body["paths"] = []string{some("/a", "/a/b", "/", "~/a.*", "~/[ab]", "/b")}
			if d.IntN(2) == 0 {
				body["hosts"] = []string{some("x.com", "*.com", "y.com")}
			}
			if d.IntN(3) == 0 {
				body["methods"] = []string{some("GET", "POST")}
			}
			if s := same("s", n, 6); has("services", s) && d.IntN(4) > 0 {
				body["service"] = ref(s)
			}
			if d.IntN(9) == 0 {
				body["protocols"] = []string{"tcp"}
			}
			set("routes", fmt.Sprint("r", n), n, body)
		case 5, 6:
			n := d.IntN(2)
			body := object{"name": some("alpha", "beta", "gamma"), "config": object{"n": d.IntN(3)}}
			if d.IntN(3) == 0 {
				body["route"] = ref(same("r", n, 14))
			}
			if d.IntN(3) == 0 {
				body["service"] = ref(same("s", n, 6))
			}
			switch d.IntN(4) {
			case 0:
				body["consumer"] = ref(same("u", n, 4))
			case 1:
				body["consumer_group"] = ref(same("g", n, 4))
			}
			if d.IntN(6) == 0 {
				body["enabled"] = false
			}
			if d.IntN(6) == 0 {
				body["protocols"] = []string{"tcp"}
			}
			set("plugins", fmt.Sprint("p", n, body["name"], body["route"], body["service"], body["consumer"], body["consumer_group"]), n, body)
		case 7:
			n := d.IntN(3)
			p := pems[d.IntN(len(pems))]
			set("certificates", fmt.Sprint("c", n), n, object{"cert": p.cert, "key": p.key})
		case 8:
			// Move names between SNIs.
			if c := fmt.Sprint("c", d.IntN(3)); has("certificates", c) {
				id := fmt.Sprint("i", d.IntN(4))
				name := some("x.com", "*.com", "y.com", "*")
				for other, b := range w["snis"] {
					if b["name"] == name && other != id {
						del("snis", other)
					}
				}
				set("snis", id, 0, object{"name": name, "certificate": ref(c)})
			}
		case 9:
			n := d.IntN(4)
			name := fmt.Sprint("user", d.IntN(3))
			for other, b := range w["consumers"] {
				if b["username"] == name && b["ws_id"] == map[bool]any{true: "w1", false: nil}[n%2 == 1] && other != fmt.Sprint("u", n) {
					del("consumers", other)
				}
			}
			set("consumers", fmt.Sprint("u", n), n, object{"username": name})
		case 10:
			n := d.IntN(4)
			set("consumer_groups", fmt.Sprint("g", n), n, object{"name": fmt.Sprint("G", d.IntN(4), n)})
		case 11:
			n := d.IntN(2)
			u, g := same("u", n, 4), same("g", n, 4)
			set("consumer_group_consumers", fmt.Sprint("m", d.IntN(6)), 0, object{"consumer": ref(u), "consumer_group": ref(g)})
		case 12:
			n := d.IntN(4)
			set("upstreams", fmt.Sprint("up", n), n, object{"name": fmt.Sprint("N", n)})
			set("targets", fmt.Sprint("t", d.IntN(8)/2*2+n%2), n, object{
				"target":   fmt.Sprintf("127.0.0.1:%d", 1000+d.IntN(4)),
				"weight":   d.IntN(200),
				"upstream": ref(same("up", n, 4)),
			})

			p := pems[d.IntN(len(pems))]
			c := d.IntN(2)
			set("ca_certificates", fmt.Sprint("ca", c), c, object{"cert": p.cert, "cert_digest": p.cert[100:140]})
		case 13:
			for _, kind := range []string{
				"routes", "plugins", "targets", "upstreams", "snis", "consumers", "consumer_groups", "consumer_group_consumers", "services", "certificates",
			} {
				ids := slices.Sorted(maps.Keys(w[kind]))
				if len(ids) == 0 || d.IntN(2) == 0 {
					continue
				}

				id := ids[d.IntN(len(ids))]
				if kind == "services" {
					for r, b := range w["routes"] {
						if s, ok := b["service"].(object); ok && s["id"] == id {
							del("routes", r)
						}
					}
				}

				if kind == "certificates" {
					used := false
					for _, b := range w["services"] {
						c, ok := b["client_certificate"].(object)
						used = used || ok && c["id"] == id
					}
					if used {
						continue
					}
					for r, b := range w["snis"] {
						if b["certificate"].(object)["id"] == id {
							del("snis", r)
						}
					}
				}
				del(kind, id)
			}
		}
	}

	return slices.Collect(maps.Values(changed))
}

func observeAll(p *plan.Plan, kinds *entity.Kinds) map[string]any {
	out := map[string]any{
		"routes":   p.RouteCount(),
		"entities": p.EntityCount(),
		"global":   configIDs(p, &p.Global, ""),
		"hand":     len(p.Handshakes),
		"rew":      len(p.Rewrites),
	}

	users := []string{"", "u0", "u1", "u2", "u3"}
	for _, path := range []string{"/a", "/a/b", "/b", "/c", "/ab"} {
		for _, host := range []string{"x.com", "y.com", "z.com", "other"} {
			for _, method := range []string{"GET", "POST"} {
				q := &router.Request{Request: expression.Request{Method: method, Path: path, Host: host, Header: &pdk.Header{}}}
				var m router.Match
				r, ok := p.Match(nil, q, &m)
				if !ok {
					continue
				}

				seen := []any{r.Entity, r.Workspace, m.Route(), r.HTTP}
				for _, u := range users {
					seen = append(seen, configIDs(p, r.Chain, u, p.ConsumerGroups(u)...))
				}
				if r.Service != nil {
					seen = append(seen, r.Service.Entity)
					if r.Service.TLS != nil {
						seen = append(seen, r.Service.TLS.ID, len(r.Service.TLS.Config("x").Certificates))
					}
				}

				var all []string
				for _, c := range p.Explain(nil, q) {
					all = append(all, c.Route().ID)
				}
				out[path+host+method] = append(seen, all)
			}
		}
	}

	for _, u := range users {
		out["groups"+u] = p.ConsumerGroups(u)
	}

	for _, space := range []string{"", "w1"} {
		v, name := p.View(space)
		out["space"+space] = name
		for i := range 3 {
			out[fmt.Sprint("user", space, i)] = v.ByKey(entity.Consumers, "username", fmt.Sprint("user", i))
		}
		for i := range 4 {
			if u, ok := p.UpstreamIn(space, fmt.Sprint("N", i)); ok {
				seen := []any{u.Entity}
				for _, t := range u.Targets {
					seen = append(seen, t.Entity)
				}
				out[fmt.Sprint("up", space, i)] = seen
			}
			out[fmt.Sprint("svc", space, i)] = v.ByKey(kinds.ByKind("services"), "name", fmt.Sprint("n0-", i))
			out[fmt.Sprint("byid", space, i)] = v.ByID(kinds.ByKind("services"), fmt.Sprint("s", i))
		}
	}

	for i := range 6 {
		out[fmt.Sprint("foreign", i)] = p.ByForeign(kinds.ByKind("routes"), "service", fmt.Sprint("s", i))
		out[fmt.Sprint("targets", i)] = p.ByForeign(kinds.ByKind("targets"), "upstream", fmt.Sprint("up", i))
		out[fmt.Sprint("members", i)] = p.ByForeign(kinds.ByKind("consumer_group_consumers"), "consumer", fmt.Sprint("u", i))
	}

	for _, name := range []string{"x.com", "y.com", "z.com", "other"} {
		if c := p.Certificate(&tls.ClientHelloInfo{
			ServerName: name, SupportedVersions: []uint16{tls.VersionTLS13}, CipherSuites: []uint16{tls.TLS_AES_128_GCM_SHA256},
			SignatureSchemes: []tls.SignatureScheme{tls.ECDSAWithP256AndSHA256}, SupportedCurves: []tls.CurveID{tls.X25519, tls.CurveP256},
		}); c != nil {
			out["cert"+name] = fmt.Sprintf("%x", c.Certificate[0][:60])
		}
	}

	for _, n := range []string{"alpha", "beta", "gamma"} {
		l := p.Configs(n)
		slices.SortFunc(l, func(a, b *entity.Plugin) int { return compareStrings(a.ID, b.ID) })
		out["configs"+n] = l
	}

	return out
}

func compareStrings(a, b string) int {
	if a < b {
		return -1
	}
	if a > b {
		return 1
	}
	return 0
}

func TestDeltasMatchFullRebuild(t *testing.T) {
	t.Run("small", func(t *testing.T) { checkDeltasMatchFullRebuild(t, 0) })
	t.Run("large", func(t *testing.T) {
		testkit.Integration(t)
		checkDeltasMatchFullRebuild(t, 1, 2, 3, 4, 5)
	})
}

func checkDeltasMatchFullRebuild(t *testing.T, seeds ...uint64) {
	kinds := entity.NewKinds(entity.Options{})
	var pems []pemPair
	for i := range 4 {
		c, k, err := clustertls.Generate(fmt.Sprint("n", i), time.Hour, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		pems = append(pems, pemPair{string(c), string(k)})
	}

	for _, n := range seeds {
		d := rand.New(rand.NewPCG(77, n))
		steps := newFixture(t)
		w := model{}
		for round := range 60 {
			changes := randomStep(d, w, pems)
			applyAfterDraft(t, steps, kinds, changes)

			if round%3 == 0 && round > 5 { // apply and revert changes that cannot be built; the plan must end up unchanged
				bad := []config.Change{
					put("routes", "r1", object{"paths": []string{"/a"}, "service": ref("none")}),
					put("routes", "r2", object{"paths": []string{"~/("}}),
					put("plugins", "px", object{"name": "alpha", "config": object{"error": 1}}),
					put("upstreams", "up0", object{"name": "N9", "client_certificate": ref("none")}),
				}
				steps.apply(false, bad...)
				if held, _ := steps.HeldBack(); held.Total != len(bad) {
					t.Fatalf("held back: %+v", held)
				}

				var undo []config.Change
				for _, c := range bad {
					undo = append(undo, remove(c.Kind, c.ID))
					for _, was := range w.snapshot() {
						if was.Kind == c.Kind && was.ID == c.ID {
							undo[len(undo)-1] = was
						}
					}
				}
				steps.apply(false, undo...)
				if held, _ := steps.HeldBack(); held.Total != 0 {
					t.Fatalf("still held back: %+v", held)
				}
			}

			if round%2 == 1 {
				continue
			}
			whole := newFixture(t)
			whole.apply(true, w.snapshot()...)
			if diff := cmp.Diff(observeAll(whole.Current(), kinds), observeAll(steps.Current(), kinds)); diff != "" {
				t.Fatalf("seed %d, round %d: %.3000s", n, round, diff)
			}
		}
	}
}
