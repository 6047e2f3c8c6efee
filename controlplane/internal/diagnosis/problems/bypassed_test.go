package problems

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

var testServices = []string{
	`services app {"host":"app","port":80}`, `services same {"host":"APP","port":80}`, `services other {"host":"app","port":81}`,
	`services sub {"host":"app","port":80,"path":"/public"}`, `services off {"host":"app","port":80,"enabled":false}`,
}

func routeTo(id, service, fields string) string {
	return fmt.Sprintf(`routes %s {"service":{"id":%q},%s}`, id, service, fields)
}

func pluginOn(route, fields string) string {
	return fmt.Sprintf(`plugins on-%s {"route":{"id":%[1]q},%s}`, route, fields)
}

func TestWhichRoutesBypassAGuard(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	put(t, c, testServices...)

	// Each outcome lists the guards that are reported. The proxy enforces the login of a route that keeps its path.
	var (
		lost  = []string{"key-auth", "rate-limiting"}
		kept  = []string{"rate-limiting"}
		gap   = []string{"key-auth"}
		sound []string
	)
	const admin, root, site = `"paths":["/admin"]`, `"paths":["/"]`, `"paths":["/"],"hosts":["h"]`
	for _, row := range []struct {
		guarded, open string
		want          []string
	}{
		{admin, site, kept},
		{admin, `"paths":["~/.*"]`, kept},
		{admin, `"hosts":["h"]`, kept},
		{admin, `"paths":["/"],"methods":["GET"]`, kept},
		{admin, `"paths":["/"],"headers":{"x":["1"]}`, kept},
		{admin, `"paths":["/"],"snis":["h"]`, kept},
		{admin, `"paths":["~/admin"]`, lost},
		{admin, `"paths":["~/[^/]+$"]`, kept},
		{admin, `"paths":["~/(?!static)"]`, kept},
		{admin, `"expression":"http.path ^= \"/\""`, lost},
		{`"paths":["~/admin/.*"]`, `"paths":["~/.*"]`, kept},
		{`"paths":["~/users/\\d+$"]`, `"paths":["~/users/[^/]+$"],"regex_priority":1`, lost},
		{`"paths":["/items"],"methods":["POST"]`, `"paths":["/items"],"hosts":["h"]`, lost},
		{`"paths":["/admin"],"hosts":["*.example.com"]`, `"paths":["/"],"hosts":["www.example.com"]`, kept},
		{admin + `,"headers":{"x":["~*^v\\d$"]}`, site + `,"methods":["GET"]`, kept},
		{admin + `,"hosts":["h:8443"]`, `"paths":["~/.*"],"hosts":["H."]`, kept},
		{`"paths":["/admin","~/[^/]+/keys$"]`, site, lost},
		{`"expression":"http.path ^= \"/admin\"","fallback":true`, root, lost},
		{admin + `,"methods":["GET","POST"]`, root, gap},
		{admin + `,"methods":["GET"]`, `"paths":["~/.*"]`, gap},
		{admin + `,"hosts":["h"]`, root, gap},
		{admin + `,"hosts":["h"],"methods":["POST"]`, root, gap},

		{admin, root, sound},
		{admin, `"paths":["/","~/("],"hosts":["h"]`, sound},
		{admin + `,"methods":["POST","PUT"]`, root, sound},
		{admin + `,"methods":["GET","POST","PUT","PATCH","DELETE"]`, root, sound},
		{admin + `,"methods":["GET","POST"]`, root + `,"methods":["GET"]`, sound},
		{admin + `,"methods":["GET"]`, admin, sound},
		{admin + `,"methods":["OPTIONS"],"hosts":["h"]`, root, sound},
		{admin + `,"hosts":["h"]`, admin, sound},
		{admin + `,"hosts":["g"]`, site, sound},
		{admin + `,"headers":{"authorization":["~*."]}`, root, sound},
		{site, root, sound},
		{`"paths":["/admin/"]`, admin, sound},
		{`"paths":["/admin/"]`, root, sound},
		{`"paths":["~/users$"],"methods":["GET"]`, root, sound},
		{admin, `"paths":["/admin/health"],"hosts":["h"]`, sound},
		{admin, `"paths":["/admin"],"hosts":["internal"]`, sound},
		{admin, `"paths":["/admin"],"methods":["GET"]`, sound},
		{admin, `"paths":["~/admin$"]`, sound},
		{admin, `"paths":["/"],"methods":["OPTIONS"]`, sound},
		{admin, `"paths":["~/.*\\.css$"]`, sound},
		{admin, `"paths":["~/(?!admin)"]`, sound},
		{admin, `"expression":"http.path ^= \"/\"","fallback":true`, sound},
		{admin, `"expression":"(http.path == \"/admin\" || http.path ^= \"/admin/\") && http.method == \"GET\""`, sound},
		{admin, site + `,"listeners":["partners"]`, sound},
		{admin, site + `,"ws_id":"team"`, sound},
		{admin, site + `,"filters":{"redirect":{"scheme":"https"}}`, sound},
		{admin, site + `,"tags":["allow-bypassed_guard"]`, sound},
		{admin + `,"tags":["allow-bypassed_guard"]`, site, sound},
		{admin + `,"protocols":["https"]`, site + `,"protocols":["http"]`, sound},
		{admin + `,"hosts":["g"]`, `"paths":["~/.*"],"hosts":["h"]`, sound},
		{`"paths":["/admin","~/admin"]`, `"paths":["/"],"hosts":["h"],"protocols":["tcp"]`, sound},
		{`"paths":["/docs/"]`, `"paths":["~/docs/?$"]`, sound},
		{`"paths":["~/admin/.*"],"regex_priority":1`, `"paths":["~/.*"]`, sound},
		{`"paths":["~/users/[^/]+$"]`, `"paths":["~/users/me$"]`, sound},
	} {
		for _, guard := range lost {
			plugin := pluginOn("a", fmt.Sprintf(`"name":%q`, guard))
			got := idsWith(drafted(t, c, []string{routeTo("a", "app", row.guarded), routeTo("b", "app", row.open), plugin}), "bypassed_guard")
			if slices.Equal(got, []string{"a"}) != slices.Contains(row.want, guard) {
				t.Errorf("%s on %s, open %s: got the problem for %v, want it for %v", guard, row.guarded, row.open, got, row.want)
			}
		}
	}
}

// The route with the longest path keeps it. That need not be the guarded one, nor the same for all methods.
func TestAnotherRouteMayKeepThePath(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	put(t, c, testServices...)
	put(t, c, routeTo("a", "app", `"paths":["/admin"]`), pluginOn("a", `"name":"key-auth"`), routeTo("b", "app", `"paths":["~/.*"],"hosts":["h"]`))

	for _, row := range []struct {
		service, plugin string
		want            bool
	}{
		{"same", "key-auth", false},
		{"same", "basic-auth", false},
		{"same", "cors", true},
		{"other", "key-auth", true},
	} {
		keeper := []string{routeTo("c", row.service, `"paths":["/admin"],"methods":["POST"]`), pluginOn("c", fmt.Sprintf(`"name":%q`, row.plugin))}
		if got := idsWith(drafted(t, c, keeper), "bypassed_guard"); slices.Contains(got, "a") != row.want {
			t.Errorf("%+v: got the problem for %v", row, got)
		}
	}
}

func TestWhichGuardsAreBypassed(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	put(t, c, testServices...)

	// Each outcome lists the winners that are reported. The proxy enforces no guard against an expression.
	const pattern, expression = `"paths":["~/.*"]`, `"expression":"http.path ^= \"/\""`
	var (
		lost  = []string{pattern, expression}
		kept  = []string{expression}
		sound []string
	)
	const key, admins = `"name":"key-auth"`, `"name":"acl","config":{"allow":["admins"]}`
	const internal = `"name":"ip-restriction","config":{"allow":["10.0.0.0/8"]}`
	for _, row := range []struct {
		guard, service, other string
		want                  []string
	}{
		{key, "same", "", kept},
		{key, "app", `"name":"basic-auth","config":{"anonymous":"guest"}`, lost},
		{key, "app", `"name":"session"`, kept},
		{key, "app", `"name":"rate-limiting"`, kept},
		{key, "app", `"name":"redirect","condition":"http.method == \"GET\""`, kept},
		{key, "app", `"name":"ip-restriction","config":{"deny":["192.0.2.1"]}`, kept},
		{key, "app", `"name":"ip-restriction","config":{"allow":["0.0.0.0/0"]}`, kept},
		{key, "app", `"name":"geo-restriction","config":{"allow":["DE"]}`, kept},
		{internal, "app", `"name":"ip-restriction","config":{"allow":["192.0.2.0/24"]}`, lost},
		{admins, "app", key, kept},
		{key, "app", key + `,"enabled":false`, kept},
		{key, "app", key + `,"config":{"anonymous":"guest"}`, lost},
		{key, "app", key + `,"condition":"http.method == \"POST\""`, lost},
		{admins, "app", `"name":"acl","config":{"allow":["users"]}`, kept},
		{`"name":"request-termination"`, "app", "", kept},
		{`"name":"request-termination","config":{"status_code":400}`, "app", "", kept},
		{`"name":"rate-limiting"`, "app", "", lost},
		{`"name":"standard-webhooks"`, "app", "", lost},

		{key, "app", `"name":"basic-auth"`, sound},
		{key, "app", `"name":"redirect"`, sound},
		{key, "app", internal, sound},
		{`"name":"rate-limiting"`, "app", `"name":"rate-limiting-advanced"`, sound},
		{`"name":"request-validator"`, "app", `"name":"oas-validation"`, sound},
		{`"name":"redirect"`, "app", "", sound},
		{`"name":"request-termination","config":{"status_code":399}`, "app", "", sound},
		{key, "other", "", sound},
		{key, "sub", "", sound},
		{key, "off", "", sound},
		{key, "app", key + `,"config":{"hide_credentials":true}`, sound},
		{key, "app", `"name":"request-termination"`, sound},
		{key + `,"enabled":false`, "app", "", sound},
		{admins, "app", admins, sound},
		{admins + `,"log_only":true`, "app", "", sound},
		{`"name":"cors"`, "app", "", sound},
		{`"name":"session"`, "app", "", sound},
		{`"name":"request-transformer"`, "app", "", sound},
	} {
		for _, winner := range lost {
			entities := []string{routeTo("a", "app", `"paths":["/admin"]`), routeTo("b", row.service, winner), pluginOn("a", row.guard)}
			if row.other != "" {
				entities = append(entities, pluginOn("b", row.other))
			}
			if got := idsWith(drafted(t, c, entities), "bypassed_guard"); slices.Equal(got, []string{"a"}) != slices.Contains(row.want, winner) {
				t.Errorf("%+v with the winner %s: got the problem for %v", row, winner, got)
			}
		}
	}
}

func TestAGuardOfBothRoutesReplacesNoOther(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	put(t, c, testServices[0], routeTo("a", "app", `"paths":["/admin"]`), routeTo("b", "app", `"paths":["~/.*"]`), pluginOn("a", `"name":"key-auth"`))
	for global, want := range map[string][]string{
		`"name":"basic-auth"`: {"a"},
		`"name":"ip-restriction","config":{"allow":["10.0.0.0/8"]}`: nil, // it exempts no winner, so the proxy keeps the login
	} {
		put(t, c, "plugins global {"+global+"}")
		if got := idsWith(list(t, c).Problems, "bypassed_guard"); !slices.Equal(got, want) {
			t.Errorf("with the global plugin %s: got the problem for %v, want it for %v", global, got, want)
		}
	}
}

func TestOnlyAccessControlsHaveGaps(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	put(t, c, testServices[0], routeTo("a", "app", `"paths":["/admin"],"hosts":["h"]`), routeTo("b", "app", `"paths":["/"]`))
	for name, want := range map[string]bool{"jwt": true, "ip-restriction": true, "rate-limiting": false, "request-termination": false} {
		got := idsWith(drafted(t, c, []string{pluginOn("a", fmt.Sprintf(`"name":%q`, name))}), "bypassed_guard")
		if slices.Equal(got, []string{"a"}) != want {
			t.Errorf("%s: got the problem for %v, want one: %t", name, got, want)
		}
	}
}

func TestTheLastWriteOfABypassIsWarned(t *testing.T) {
	t.Parallel()
	entities := []string{
		testServices[0], testServices[1], routeTo("a", "app", `"paths":["/admin"]`), `routes b {"paths":["~/.*"]}`,
		`route_backends b1 {"route":{"id":"b"},"service":{"id":"same"}}`,
	}
	for _, guard := range []string{pluginOn("a", `"name":"rate-limiting"`), `plugins p {"name":"rate-limiting","service":{"id":"app"}}`} {
		all := append(slices.Clone(entities), guard)
		for i, last := range all {
			c := newChecker(t)
			put(t, c, slices.Delete(slices.Clone(all), i, i+1)...)
			for _, found := range [][]*Problem{drafted(t, c, []string{last}), put(t, c, last), list(t, c).Problems} {
				if len(found) != 1 || found[0].Entity.ID != "a" || found[0].Related.ID != "b" {
					t.Errorf("%s: got %v, want that b bypasses a", last, found)
				}
			}
		}
	}
}

func TestLawBypassesDoNotDependOnTheOrderOfWrites(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	put(t, c, testServices...)
	for i := range 24 { // they keep a single change from rebuilding the table
		put(t, c, routeTo(fmt.Sprint("idle", i), "other", fmt.Sprintf(`"paths":["/idle/%d"],"listeners":["l"]`, i)))
	}

	random := rand.New(rand.NewPCG(3, 4))
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	bypasses := func(found []*Problem) (lines []string) {
		for _, p := range found {
			if p.Check == string(bypassedGuard) {
				lines = append(lines, p.String())
			}
		}
		return lines
	}

	warned := 0
	const rounds = 300
	for range rounds {
		id := fmt.Sprint("r", random.IntN(7))
		service := pick("app", "app", "same", "other")
		paths := pick(`"/"`, `"~/.*"`, `"/a"`, `"/a/b"`, `"/a/"`, `"~/a/\\d+"`, `"/c","/a"`)
		route := routeTo(id, service, `"paths":[`+paths+"]"+pick("", "", `,"hosts":["h"]`, `,"hosts":["g"]`)+pick("", "", `,"methods":["GET"]`))
		change := pick(route, route, route, pluginOn(id, `"name":`+pick(`"key-auth"`, `"rate-limiting"`)+`,"enabled":`+pick("true", "false")),
			fmt.Sprintf(`services %s {"host":"app","port":%s,"enabled":%s}`, service, pick("80", "80", "81"), pick("true", "true", "true", "false")),
			fmt.Sprintf(`route_backends b%d {"route":{"id":%q},"service":{"id":%q}}`, random.IntN(2), id, service))

		var previewed []string
		if random.IntN(8) == 0 {
			parts := strings.Split(change, " ")
			_, _ = c.o.Store.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error { return tx.Delete(parts[0], parts[1]) }) // it may not exist
		} else {
			previewed = bypasses(drafted(t, c, []string{change}))
			put(t, c, change)
		}

		want := bypasses(list(t, New(c.o)).Problems)
		if diff := cmp.Diff(want, bypasses(list(t, c).Problems)); diff != "" {
			t.Fatalf("after %s:\n%s", change, diff)
		}
		if slices.ContainsFunc(previewed, func(line string) bool { return !slices.Contains(want, line) }) {
			t.Fatalf("the dry run of %s has %q, want only some of %q", change, previewed, want)
		}
		warned += min(len(want), 1)
	}

	if warned < rounds/10 || warned > rounds*9/10 {
		t.Errorf("%d of %d configurations have a bypass, want both kinds", warned, rounds)
	}
}
