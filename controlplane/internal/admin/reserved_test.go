package admin_test

import (
	"fmt"
	"testing"
)

const (
	operatorsHeader = `{"name":"request-transformer-advanced","config":{"add":{"headers":["{vault://env/header}"]}}}`
	operatorsModel  = `{"name":"ai-proxy","config":{"route_type":"llm/v1/chat","model":{"provider":"openai"},` +
		`"auth":{"header_name":"Authorization","header_value":"{vault://env/key}"}}}`
)

func TestWritesBesideAnOperatorsSecret(t *testing.T) {
	g := newTenants(t, nil)
	revision := g.wantStatus(201, g.team, `POST /team/upstreams {"name":"pool"}`, `POST /team/services {"name":"s","host":"pool"}`,
		`POST /team/services/s/routes {"name":"r","paths":["/r"]}`, `POST /team/services {"name":"own","host":"own.test"}`,
		`POST /team/services/own/routes {"name":"other","paths":["/other"]}`).header.Get("X-Sluice-Revision")

	const (
		echo     = `{"name":"request-termination","config":{"echo":true}}`
		twoSteps = `{"operations":[{"method":"POST","path":"/routes/other/mirrors","body":{"service":{"name":"own"}}},` +
			`{"method":"PATCH","path":"/routes/other","body":{"service":{"name":"s"}}}]}`
		document = `{"_format_version":"3.0","upstreams":[{"name":"pool","targets":[{"target":"own.test:80"}]}],` +
			`"services":[{"name":"s","host":"pool","routes":[{"name":"r","paths":["/r"]}]}]}`
	)

	for _, test := range []struct {
		plugin, write string
		want          int
	}{
		{operatorsHeader, "POST /team/routes/other/plugins " + echo, 201},
		{operatorsHeader, "POST /team/batch " + twoSteps, 403},
		{operatorsHeader, `POST /team/rollouts {"stages":[{"percent":50,"bake_seconds":60}],` + twoSteps[1:], 403},
		{operatorsHeader, "POST /team/config/sync " + document, 403},
		{operatorsHeader, "POST /team/config/sync?dry_run=1 " + document, 403},
		{operatorsHeader, "DELETE /team/upstreams/pool", 403},
		{operatorsHeader, `PATCH /team/routes/r {"preserve_host":true}`, 403},
		{operatorsHeader, `POST /team/plugins {"name":"cors","condition":"http.headers.x_key ^= \"a\""}`, 201},
		{operatorsHeader, `POST /team/plugins {"name":"request-termination","condition":"http.headers.x_key ^= \"a\""}`, 403},
		{operatorsHeader, `POST /team/plugins {"name":"proxy-cache-advanced","config":{"strategy":"redis","redis":{"host":"own.test","port":1}}}`, 403},
		{`{"tags":["share-secret"],` + operatorsHeader[1:], "POST /team/plugins " + echo, 201},
		{`{"name":"pre-function","config":{"access":["kong.log.info(1)"]}}`, "POST /team/plugins " + echo, 201},
		{logPluginWithHeader("{vault://env/key}"), `PATCH /team/services/s {"host":"own.test"}`, 200},
		{operatorsModel, `PATCH /team/services/s {"host":"own.test"}`, 200},
		{operatorsModel, `PATCH /team/services/s {"protocol":"https","tls_verify":false}`, 403},
		{operatorsModel, `POST /team/upstreams {"name":"api.openai.com"}`, 403},
		{operatorsModel, `POST /team/plugins {"name":"request-transformer","config":{"add":{"headers":["a:b"]}}}`, 201},
	} {
		g.wantStatus(201, g.root, "POST /team/services/s/plugins "+test.plugin)
		response := g.wantStatus(test.want, g.team, test.write)
		if test.want == 403 {
			response.wantBody("the secret of the operator's plugin")
			response.wantBody("share-secret")
		}
		g.wantStatus(200, g.root, "POST /team/history/"+revision+"/restore")
	}
}

func TestOnlyWiderConfigsJoinAnOperators(t *testing.T) {
	g := newTenants(t, nil)
	refer := func(field, request string) string {
		return fmt.Sprintf(`%q:{"id":%q},`, field, g.wantStatus(201, g.team, request).id())
	}
	service := refer("service", `POST /team/services {"name":"s","host":"h"}`)
	route := refer("route", `POST /team/services/s/routes {"paths":["/r"]}`)
	consumer := refer("consumer", `POST /team/consumers {"username":"c"}`)
	group := refer("consumer_group", `POST /team/consumer_groups {"name":"g"}`)
	byPrecedence := []string{
		"", service, route, group, consumer, route + service, group + service, group + route, consumer + service, consumer + route,
		group + route + service, consumer + route + service,
	}
	const limit = `PUT /team/plugins/%s {%s"name":"rate-limiting","config":{"minute":1,"redis":{"password":%q}}}`
	for i := range len(byPrecedence) - 1 {
		wider, narrower := byPrecedence[i], byPrecedence[i+1]
		g.wantStatus(200, g.root, fmt.Sprintf(limit, "p", wider, "{vault://env/redis}"))
		g.wantStatus(403, g.team, fmt.Sprintf(limit, "q", narrower, "own")).wantBody("would override")
		g.wantStatus(200, g.root, fmt.Sprintf(limit, "p", narrower, "{vault://env/redis}"))
		g.wantStatus(200, g.team, fmt.Sprintf(limit, "q", wider, "own"))
		g.wantStatus(204, g.root, "DELETE /team/plugins/p", "DELETE /team/plugins/q")
	}
}

func TestOperatorsEntitiesStay(t *testing.T) {
	g := newTenants(t, nil)
	g.wantStatus(201, g.root, `POST /team/partials {"name":"redis","type":"redis-ce","config":{"host":"h","password":"{vault://env/redis}"}}`)
	certificate := g.wantStatus(201, g.root, `POST /team/certificates {"cert":"{vault://env/c}","key":"{vault://env/k}","snis":["*"]}`).id()
	g.wantStatus(403, g.team, "DELETE /team/partials/redis", `PATCH /team/partials/redis {"config":{"password":"own"}}`,
		"DELETE /team/certificates/"+certificate, "DELETE /team/snis/*")
	g.wantStatus(200, g.team, `POST /team/config/sync {"_format_version":"3.0","services":[]}`).wantBody(`"deleted":0`)
	g.wantStatus(201, g.root, `POST /team/consumers {"username":"c"}`, "POST /team/consumers/c/plugins "+operatorsHeader)
	g.wantStatus(403, g.team, "DELETE /team/consumers/c")
}
