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

	const admin, root, site = `"paths":["/admin"]`, `"paths":["/"]`, `"paths":["/"],"hosts":["h"]`
	for _, row := range []struct {
		guarded, open string
		want          bool
	}{
		{admin, site, true},
		{admin, `"paths":["~/.*"]`, true},
		{admin, `"hosts":["h"]`, true},
		{admin, `"paths":["/"],"methods":["GET"]`, true},
		{admin, `"paths":["/"],"headers":{"x":["1"]}`, true},
		{admin, `"paths":["/"],"snis":["h"]`, true},
		{admin, `"paths":["~/admin"]`, true},
		{admin, `"paths":["~/[^/]+$"]`, true},
		{admin, `"paths":["~/(?!static)"]`, true},
		{admin, `"expression":"http.path ^= \"/\""`, true},
		{`"paths":["~/admin/.*"]`, `"paths":["~/.*"]`, true},
		{`"paths":["~/users/\\d+$"]`, `"paths":["~/users/[^/]+$"],"regex_priority":1`, true},
		{`"paths":["/items"],"methods":["POST"]`, `"paths":["/items"],"hosts":["h"]`, true},
		{`"paths":["/admin"],"hosts":["*.example.com"]`, `"paths":["/"],"hosts":["www.example.com"]`, true},
		{admin + `,"methods":["GET","POST"]`, root, true},
		{admin + `,"methods":["GET"]`, `"paths":["~/.*"]`, true},
		{admin + `,"hosts":["h"]`, root, true},
		{admin + `,"hosts":["h"],"methods":["POST"]`, root, true},

		{admin, root, false},
		{admin + `,"methods":["POST","PUT"]`, root, false},
		{admin + `,"methods":["GET","POST","PUT","PATCH","DELETE"]`, root, false},
		{admin + `,"methods":["GET","POST"]`, root + `,"methods":["GET"]`, false},
		{admin + `,"methods":["GET"]`, admin, false},
		{admin + `,"methods":["OPTIONS"],"hosts":["h"]`, root, false},
		{admin + `,"hosts":["h"]`, admin, false},
		{admin + `,"hosts":["g"]`, site, false},
		{admin + `,"headers":{"authorization":["~*."]}`, root, false},
		{site, root, false},
		{`"paths":["/admin/"]`, admin, false},
		{`"paths":["/admin/"]`, root, false},
		{`"paths":["~/users$"],"methods":["GET"]`, root, false},
		{admin, `"paths":["/admin/health"],"hosts":["h"]`, false},
		{admin, `"paths":["/admin"],"hosts":["internal"]`, false},
		{admin, `"paths":["/admin"],"methods":["GET"]`, false},
		{admin, `"paths":["~/admin$"]`, false},
		{admin, `"paths":["/"],"methods":["OPTIONS"]`, false},
		{admin, `"paths":["~/.*\\.css$"]`, false},
		{admin, `"paths":["~/(?!admin)"]`, false},
		{admin, `"expression":"http.path ^= \"/\"","fallback":true`, false},
		{admin, `"expression":"(http.path == \"/admin\" || http.path ^= \"/admin/\") && http.method == \"GET\""`, false},
		{admin, site + `,"listeners":["partners"]`, false},
		{admin, site + `,"ws_id":"team"`, false},
		{admin, site + `,"filters":{"redirect":{"scheme":"https"}}`, false},
		{admin, site + `,"tags":["allow-bypassed_guard"]`, false},
		{admin + `,"tags":["allow-bypassed_guard"]`, site, false},
		{admin + `,"protocols":["https"]`, site + `,"protocols":["http"]`, false},
		{admin + `,"hosts":["g"]`, `"paths":["~/.*"],"hosts":["h"]`, false},
		{`"paths":["/admin","~/admin"]`, `"paths":["/"],"hosts":["h"],"protocols":["tcp"]`, false},
		{`"paths":["/docs/"]`, `"paths":["~/docs/?$"]`, false},
		{`"paths":["~/admin/.*"],"regex_priority":1`, `"paths":["~/.*"]`, false},
		{`"paths":["~/users/[^/]+$"]`, `"paths":["~/users/me$"]`, false},
	} {
		found := drafted(t, c, []string{routeTo("a", "app", row.guarded), routeTo("b", "app", row.open), pluginOn("a", `"name":"key-auth"`)})
		if got := idsWith(found, "bypassed_guard"); slices.Equal(got, []string{"a"}) != row.want {
			t.Errorf("guarded %s, open %s: got the problem for %v, want one: %t", row.guarded, row.open, got, row.want)
		}
	}
}

func TestWhichGuardsAreBypassed(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	put(t, c, testServices...)

	const key, admins = `"name":"key-auth"`, `"name":"acl","config":{"allow":["admins"]}`
	const internal = `"name":"ip-restriction","config":{"allow":["10.0.0.0/8"]}`
	for _, row := range []struct {
		guard, service, other string
		want                  bool
	}{
		{key, "same", "", true},
		{key, "app", `"name":"basic-auth","config":{"anonymous":"guest"}`, true},
		{key, "app", `"name":"session"`, true},
		{key, "app", `"name":"rate-limiting"`, true},
		{key, "app", `"name":"redirect","condition":"http.method == \"GET\""`, true},
		{key, "app", `"name":"ip-restriction","config":{"deny":["192.0.2.1"]}`, true},
		{key, "app", `"name":"ip-restriction","config":{"allow":["0.0.0.0/0"]}`, true},
		{key, "app", `"name":"geo-restriction","config":{"allow":["DE"]}`, true},
		{internal, "app", `"name":"ip-restriction","config":{"allow":["192.0.2.0/24"]}`, true},
		{admins, "app", key, true},
		{key, "app", key + `,"enabled":false`, true},
		{key, "app", key + `,"config":{"anonymous":"guest"}`, true},
		{key, "app", key + `,"condition":"http.method == \"POST\""`, true},
		{admins, "app", `"name":"acl","config":{"allow":["users"]}`, true},
		{`"name":"request-termination"`, "app", "", true},
		{`"name":"request-termination","config":{"status_code":400}`, "app", "", true},
		{`"name":"rate-limiting"`, "app", "", true},
		{`"name":"standard-webhooks"`, "app", "", true},

		{key, "app", `"name":"basic-auth"`, false},
		{key, "app", `"name":"redirect"`, false},
		{key, "app", internal, false},
		{`"name":"rate-limiting"`, "app", `"name":"rate-limiting-advanced"`, false},
		{`"name":"request-validator"`, "app", `"name":"oas-validation"`, false},
		{`"name":"redirect"`, "app", "", false},
		{`"name":"request-termination","config":{"status_code":399}`, "app", "", false},
		{key, "other", "", false},
		{key, "sub", "", false},
		{key, "off", "", false},
		{key, "app", key + `,"config":{"hide_credentials":true}`, false},
		{key, "app", `"name":"request-termination"`, false},
		{key + `,"enabled":false`, "app", "", false},
		{admins, "app", admins, false},
		{admins + `,"log_only":true`, "app", "", false},
		{`"name":"cors"`, "app", "", false},
		{`"name":"session"`, "app", "", false},
		{`"name":"request-transformer"`, "app", "", false},
	} {
		entities := []string{routeTo("a", "app", `"paths":["/admin"]`), routeTo("b", row.service, `"paths":["~/.*"]`), pluginOn("a", row.guard)}
		if row.other != "" {
			entities = append(entities, pluginOn("b", row.other))
		}
		if got := idsWith(drafted(t, c, entities), "bypassed_guard"); slices.Equal(got, []string{"a"}) != row.want {
			t.Errorf("%+v: got the problem for %v", row, got)
		}
	}
}

func TestAGuardOfBothRoutesReplacesNoOther(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	put(t, c, testServices[0], routeTo("a", "app", `"paths":["/admin"]`), routeTo("b", "app", `"paths":["~/.*"]`), pluginOn("a", `"name":"key-auth"`))
	for _, global := range []string{`"name":"basic-auth"`, `"name":"ip-restriction","config":{"allow":["10.0.0.0/8"]}`} {
		put(t, c, "plugins global {"+global+"}")
		if got := idsWith(list(t, c).Problems, "bypassed_guard"); !slices.Equal(got, []string{"a"}) {
			t.Errorf("with the global plugin %s: got the problem for %v, want it for a", global, got)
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
	for _, guard := range []string{pluginOn("a", `"name":"key-auth"`), `plugins p {"name":"key-auth","service":{"id":"app"}}`} {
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
		change := pick(route, route, route, pluginOn(id, `"name":"key-auth","enabled":`+pick("true", "false")),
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
