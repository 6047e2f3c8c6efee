package controlplane

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

const (
	onRoute    = `,"route":{"name":"shop"}`
	onService  = `,"service":{"name":"shop"}`
	onConsumer = `,"consumer":{"username":"ann"}`
)

func pluginList(plugins ...string) string { return `"plugins":[` + strings.Join(plugins, ",") + "]" }

// refuses sends a request, and checks that it is refused with the tag of a check, or else that it succeeds.
func (b browser) refuses(isRefused bool, check, request string) {
	b.t.Helper()
	if !isRefused {
		b.send(map[bool]int{true: http.StatusCreated, false: http.StatusOK}[strings.HasPrefix(request, "POST ")], request)
		return
	}
	if body := b.send(http.StatusBadRequest, request).Body.String(); !strings.Contains(body, "allow-"+check) {
		b.t.Errorf("%s: got %s, want it to name the tag allow-%s", request, body, check)
	}
}

func TestANarrowerConfigMayNotLiftAList(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	for _, c := range []struct{ name, broad, lifts, keeps string }{
		{"ip-restriction", `"allow":["10.0.0.0/8"]`, `"deny":["10.0.0.1"]`, `"allow":["0.0.0.0/0"],"deny":["10.0.0.1"]`},
		{"geo-restriction", `"allow":["DE"]`, `"deny":["AQ"]`, `"allow":["FR"]`},
		{"request-transformer", `"remove":{"headers":["X-Role"]}`, `"add":{"headers":["A:1"]}`, `"remove":{"headers":["x-role"]}`},
		{"request-transformer-advanced", `"remove":{"headers":["X-Role"]}`, `"add":{"headers":["A:1"]}`, `"replace":{"headers":["X-Role:1"]}`},
	} {
		for _, scope := range []struct {
			broad, narrow string
			isRefused     bool
		}{
			{"", onRoute, true},
			{"", onService, true},
			{"", onConsumer, true},
			{onService, onRoute, true},
			{onRoute, onRoute + onService, true},
			{onService, onRoute + onConsumer, true},

			{onRoute, "", false},
			{onRoute, onService, false},
			{`,"service":{"name":"blog"}`, onRoute, false},
			{`,"enabled":false`, onRoute, false},
			{`,"log_only":true`, onRoute, false},
			{"", onRoute + `,"enabled":false`, false},
			{"", onRoute + `,"tags":["allow-replaced_denial"]`, false},
		} {
			if strings.Contains(scope.broad, "log_only") && !strings.HasSuffix(c.name, "-restriction") {
				continue // only a guard can be log-only
			}
			plugin := func(config, scope string) string {
				return fmt.Sprintf(`{"name":%q,"config":{%s}%s}`, c.name, config, scope)
			}
			broad, narrow := plugin(c.broad, scope.broad), plugin(c.lifts, scope.narrow)

			b.send(http.StatusCreated, documentWith(surroundings))
			b.refuses(scope.isRefused, "replaced_denial", documentWith(surroundings, pluginList(narrow, broad)))
			b.send(http.StatusCreated, documentWith(surroundings, pluginList(broad, plugin(c.keeps, scope.narrow))))

			b.send(http.StatusCreated, documentWith(surroundings, pluginList(broad)))
			b.refuses(scope.isRefused, "replaced_denial", "POST /plugins "+narrow)

			// The broader config is never refused, and what is then stored loads.
			b.send(http.StatusCreated, documentWith(surroundings, pluginList(narrow)))
			b.send(http.StatusCreated, "POST /plugins "+broad)
			b.send(http.StatusCreated, documentWith(surroundings, pluginList(narrow, broad)))
		}
	}
}

func TestALiftedListThatIsStored(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	const broad = `{"name":"ip-restriction","instance_name":"office","config":{"allow":["10.0.0.0/8"]}}`
	const narrow = `{"name":"ip-restriction","instance_name":"bans","config":{"deny":["10.0.0.1"]}` + onRoute + "}"
	b.send(http.StatusCreated, documentWith(surroundings, pluginList(broad)))

	// decK may delete the broader config next.
	response := b.send(http.StatusCreated, "POST /plugins "+narrow, "User-Agent", "decK/v1.59.0")
	if warnings := fmt.Sprint(response.Header()["X-Sluice-Warning"]); !strings.Contains(warnings, "allow-replaced_denial") {
		t.Errorf("decK got the warnings %s, want one of the lifted list", warnings)
	}
	if body := b.send(http.StatusOK, "GET /clustering/problems").Body.String(); !strings.Contains(body, `"check":"replaced_denial","severity":"error"`) {
		t.Errorf("got the problems %s, want the error replaced_denial", body)
	}

	b.refuses(false, "", `PATCH /plugins/bans {"config":{"deny":["10.0.0.1","10.0.0.2"]}}`)
	b.refuses(true, "replaced_denial", `PATCH /plugins/bans {"route":null`+onService+"}")
	b.refuses(false, "", `PATCH /plugins/bans {"enabled":false}`)
	b.refuses(true, "replaced_denial", `PATCH /plugins/bans {"enabled":true}`)

	// A document is judged by its result.
	b.send(http.StatusCreated, documentWith(surroundings, pluginList(narrow)))
	b.send(http.StatusCreated, "POST /plugins "+broad)
	b.refuses(false, "", `PATCH /plugins/office {"config":{"allow":null,"deny":["10.0.0.9"]}`+onService+"}")
}

func TestAGuardedRouteMayNotLookLikeAPattern(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	const service = `"services":[{"name":"shop","host":"shop.test"}]`
	const login = `"name":"key-auth"`
	for _, c := range []struct {
		paths, plugin string
		// A document is refused like the route.
		refusesRoute, refusesPlugin bool
	}{
		{`"/admin/*"]`, login + onRoute, true, true},
		{`"/admin/{id}"]`, `"name":"request-termination"` + onRoute, true, true},
		{`"/admin/:id"]`, `"name":"acl","config":{"allow":["a"]}` + onRoute, true, true},
		{`"/admin/*"]`, login + onService, true, false},
		{`"/admin/*","/internal"]`, login + onRoute, true, false},

		{`"/admin","/admin/*"]`, login + onRoute, false, false},
		{`"~/admin/.*","/v1/jobs:run"]`, login + onRoute, false, false},
		{`"/admin/*"]`, login, false, false},
		{`"/admin/*"]`, `"name":"cors"` + onRoute, false, false},
		{`"/admin/*"]`, login + onRoute + `,"enabled":false`, false, false},
		{`"/admin/*"]`, login + onRoute + `,"tags":["allow-literal_path"]`, false, false},
		{`"/admin/*"],"tags":["allow-literal_path"]`, login + onRoute, false, false},
	} {
		routes := func(paths string) string { return `"routes":[{"name":"shop","service":"shop","paths":[` + paths + "}]" }
		plugin := "{" + c.plugin + "}"

		b.send(http.StatusCreated, documentWith(service))
		b.refuses(c.refusesRoute, "literal_path", documentWith(service, routes(c.paths), pluginList(plugin)))

		b.send(http.StatusCreated, documentWith(service, routes(`"/plain"]`), pluginList(plugin)))
		b.refuses(c.refusesRoute, "literal_path", `PATCH /routes/shop {"paths":[`+c.paths+"}")

		b.send(http.StatusCreated, documentWith(service, routes(c.paths)))
		b.refuses(c.refusesPlugin, "literal_path", "POST /plugins "+plugin)
		if !c.refusesPlugin {
			b.refuses(false, "", `PATCH /routes/shop {"strip_path":false}`)
			b.send(http.StatusCreated, documentWith(service, routes(c.paths), pluginList(plugin)))
		}
	}
}

func TestADumpWithAClashLoadsIntoAnEmptyGateway(t *testing.T) {
	t.Parallel()
	for _, writes := range [][]string{
		{
			`POST /plugins {"name":"ip-restriction","config":{"deny":["10.0.0.1"]}` + onRoute + "}",
			`POST /plugins {"name":"ip-restriction","config":{"allow":["10.0.0.0/8"]}}`,
		},
		{`POST /routes {"paths":["/admin/*"]` + onService + "}", `POST /plugins {"name":"key-auth"` + onService + "}"},
	} {
		b := openTestPlane(t, t.TempDir()).browser()
		b.send(http.StatusCreated, documentWith(surroundings))
		for _, write := range writes {
			b.send(http.StatusCreated, write)
		}
		dump := b.send(http.StatusOK, "GET /config/sync").Body.String()
		openTestPlane(t, t.TempDir()).browser().send(http.StatusCreated, "POST /config "+dump)
	}
}

func TestOpenIDConnectNeedsAClientOrAnAudience(t *testing.T) {
	t.Parallel()
	p := openTestPlane(t, t.TempDir())
	b := p.browser()
	plugin := func(config, more string) string {
		return `{"name":"openid-connect","instance_name":"sso","config":{"issuer":"http://127.0.0.1:9"` + config + "}" + more + "}"
	}
	for written, isRefused := range map[string]bool{
		plugin("", ""): true,
		plugin(`,"auth_methods":["bearer"],"client_id":[],"audience":["api"]`, ""): true,
		plugin(`,"audience_required":["api"]`, ""):                                 false,
		plugin(`,"client_id":["{vault://env/client}"]`, ""):                        false,
		plugin(`,"auth_methods":["session"]`, ""):                                  false,
		plugin("", `,"tags":["allow-risky_config"]`):                               false,
	} {
		b.send(http.StatusCreated, documentWith(surroundings))
		b.refuses(isRefused, "risky_config", "POST /plugins "+written)
		b.refuses(isRefused, "risky_config", documentWith(surroundings, pluginList(written)))
	}

	b.send(http.StatusCreated, documentWith(surroundings, pluginList(plugin(`,"client_id":["app"]`, ""))))
	b.refuses(true, "risky_config", `PATCH /plugins/sso {"config":{"client_id":null}}`)

	p.migrateFrom(documentWith(surroundings, pluginList(plugin("", ""))))
	b.refuses(false, "", `PATCH /plugins/sso {"config":{"scopes_required":["read"]}}`)
	if body := b.send(http.StatusOK, "GET /clustering/problems").Body.String(); !strings.Contains(body, `"check":"risky_config","severity":"error"`) {
		t.Errorf("got the problems %s, want the error risky_config", body)
	}
}
