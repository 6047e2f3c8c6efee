package admin_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func logPluginWithHeader(header string) string {
	return `{"name":"http-log","config":{"http_endpoint":"http://log.test","headers":{"A":"` + header + `"}}}`
}

func transformerWithHeader(entry string) string {
	return `{"name":"request-transformer-advanced","config":{"add":{"headers":["` + entry + `"]}}}`
}

func TestWorkspaceTokensCannotAccessNodeResources(t *testing.T) {
	g := newTenants(t, nil)
	g.wantStatus(201, g.root,
		`POST /team/vaults {"name":"env","prefix":"ours","config":{"prefix":"TEAM_"}}`,
		`POST /pay/vaults {"name":"env","prefix":"theirs"}`)
	g.wantStatus(201, g.team, `POST /team/services {"name":"s","host":"h"}`)

	for body, field := range map[string]string{
		logPluginWithHeader("{vault://env/home}"):         "config.headers.A",
		logPluginWithHeader("{vault://conjur/a}"):         "config.headers.A",
		logPluginWithHeader("{vault://hcv/a/b}"):          "config.headers.A",
		logPluginWithHeader("{vault://theirs/a}"):         "config.headers.A",
		logPluginWithHeader("{vault://ours/a?prefix=X_}"): "config.headers.A",
		logPluginWithHeader("{vault://ours/%2e%2e/a}"):    "config.headers.A",

		transformerWithHeader("{vault://env/home}"):      "config.add.headers",
		transformerWithHeader("{vault://theirs/a}"):      "config.add.headers",
		transformerWithHeader("a:$(kong.node.get_id())"): "config.add",

		`{"name":"file-log","config":{"path":"/x"}}`:                                                         "config.path",
		`{"name":"syslog"}`:                                                                                  "config",
		`{"name":"grpc-web","config":{"proto":"/x"}}`:                                                        "config.proto",
		`{"name":"post-function","config":{"log":["return"]}}`:                                               "config.log",
		`{"name":"opentelemetry","config":{"logs_endpoint":"http://o.test"}}`:                                "config.logs_endpoint",
		`{"name":"udp-log","config":{"host":"h","port":1,"custom_fields_by_lua":{"a":"return 1"}}}`:          "config.custom_fields_by_lua",
		`{"name":"request-transformer","config":{"add":{"headers":["a:$(kong.node.get_id())"]}}}`:            "config.add",
		`{"name":"aws-lambda","config":{"aws_region":"r"}}`:                                                  "config.aws_key",
		`{"name":"aws-lambda","config":{"aws_key":"{vault://ours/missing}","aws_secret":"a"}}`:               "config.aws_key",
		`{"name":"ai-proxy","config":{"route_type":"llm/v1/chat","auth":{},"model":{"provider":"bedrock"}}}`: "config.auth",
	} {
		for _, path := range []string{"POST /team/plugins ", "POST /team/services/s/plugins ", "PUT /team/plugins/p "} {
			g.wantStatus(403, g.team, path+body).wantBody("(" + field + ": ")
		}

		revision := g.wantStatus(200, g.root, "PUT /team/plugins/p "+body).header.Get("X-Sluice-Revision")
		g.wantStatus(403, g.team, `PATCH /team/plugins/p {"tags":["a"]}`, `PUT /team/plugins/p {"name":"cors"}`, "DELETE /team/plugins/p")
		g.wantStatus(204, g.root, "DELETE /team/plugins/p")
		g.wantStatus(403, g.team, "POST /team/history/"+revision+"/restore")
	}

	g.wantStatus(403, g.team,
		`POST /team/vaults {"name":"file","prefix":"mine"}`,
		`PATCH /team/vaults/ours {"config":{"prefix":"X_"}}`,
		"DELETE /team/vaults/ours",
		`POST /team/certificates {"cert":"{vault://file/c}","key":"{vault://file/k}"}`,
		`POST /team/plugins {"name":"acme","config":{"account_email":"a@b.test","tos_accepted":true,"storage":"kong"}}`)

	g.wantStatus(201, g.team,
		"POST /team/plugins "+logPluginWithHeader("{vault://ours/a?ttl=5}"),
		"POST /team/plugins "+transformerWithHeader("{vault://ours/a}"),
		`POST /team/plugins {"name":"grpc-web"}`,
		`POST /team/plugins {"name":"request-transformer","config":{"add":{"headers":["a:$(headers.b or 'c')"]}}}`,
		`POST /team/plugins {"name":"aws-lambda","config":{"aws_key":"a","aws_secret":"b"}}`,
		`POST /team/plugins {"name":"rate-limiting","config":{"minute":1}}`)
}

func TestRouteCollisions(t *testing.T) {
	g := newTenants(t, nil)
	const api = `"hosts":["api.test"],"paths":["/pay"]`
	for _, test := range []struct {
		pay, team string
		want      int
	}{
		{api, api, 409},
		{api, `"hosts":["API.test:80"],"paths":["/team","/pay/v1"]`, 409},
		{api, `"hosts":["*.test"],"paths":["/pay"]`, 409},
		{api, `"hosts":["api.*"],"paths":["/"],"methods":["GET"]`, 409},
		{api, `"hosts":["api.test"],"paths":["~/p.y"]`, 409},
		{api, `"hosts":["api.test"],"paths":["~/team|/pay"]`, 409},
		{api, `"hosts":["api.test"],"headers":{"apikey":["~*."]}`, 409},
		{api, `"snis":["team.test"],"paths":["/"],"methods":["GET"]`, 409},
		{api, `"expression":"http.path ^= \"/\""`, 409},
		{api, `"expression":"!(http.host == \"team.test\")"`, 409},
		{api, `"expression":"http.host == \"team.test\" || http.path ^= \"/team\""`, 200},
		{api, `"hosts":["team.test"],"paths":["/pay"]`, 200},
		{api, `"hosts":["api.test"],"paths":["/team","~/team/\\d+"]`, 200},
		{api, `"hosts":["api.test"],"paths":["/"]`, 200},
		{api, `"protocols":["tcp"],"destinations":[{"port":1}]`, 200},
		{`"paths":["/pay"]`, `"hosts":["api.test"]`, 409},
		{`"paths":["/pay"]`, `"paths":["=/pay/cards"]`, 409},
		{`"paths":["/pay"]`, `"paths":["=/pay"]`, 409},
		{`"paths":["=/pay"]`, `"paths":["/pay/cards"]`, 409},
		{`"paths":["=/pay"]`, `"paths":["/payroll"]`, 200},
		{`"paths":["/payroll"]`, `"paths":["=/pay"],"methods":["GET"]`, 200},
		{`"hosts":["*.pay.test"]`, `"hosts":["eu.pay.test"]`, 409},
		{`"hosts":["pay.test"]`, `"paths":["/team"]`, 200},
		{`"paths":["/a"],"methods":["GET"]`, `"paths":["/a"],"methods":["POST"]`, 200},
		{`"expression":"http.path ^= \"/pay\"","priority":1`, `"expression":"http.path ^= \"/\"","priority":2`, 409},
		{`"protocols":["tcp"],"destinations":[{"port":1}]`, `"protocols":["tcp"],"sources":[{"ip":"10.0.0.0/8"}]`, 409},
		{`"protocols":["tcp"],"destinations":[{"port":1}]`, `"protocols":["tcp"],"destinations":[{"port":2}]`, 200},
		{`"protocols":["tcp"],"destinations":[{"port":1}]`, `"protocols":["udp"],"destinations":[{"port":1}]`, 200},
		{`"protocols":["tls"],"snis":["db.test"]`, `"protocols":["tls_passthrough"],"snis":["*.test"]`, 409},
		{`"protocols":["tls"],"snis":["db.test"]`, `"protocols":["tls"],"snis":["team.test"]`, 200},
	} {
		id := g.wantStatus(200, g.root, "PUT /pay/routes/r {"+test.pay+"}").id()
		g.wantStatus(test.want, g.team, "PUT /team/routes/r {"+test.team+"}").wantAbsent(id)
		g.wantStatus(204, g.team, "DELETE /team/routes/r")
		g.wantStatus(204, g.root, "DELETE /pay/routes/r")
	}
}

func TestCollisionsOnEveryWritePath(t *testing.T) {
	g := newTenants(t, nil)
	revision := g.wantStatus(201, g.team, `POST /team/services {"name":"s","host":"h"}`, `POST /team/routes {"name":"r","paths":["/pay"]}`).
		header.Get("X-Sluice-Revision")
	g.wantStatus(200, g.team, `PATCH /team/routes/r {"paths":["/team"]}`, `PUT /team/routes/r/plugins/p {"name":"cors"}`)
	g.wantStatus(201, g.root, `POST /pay/routes {"paths":["/pay"]}`)
	g.wantStatus(409, g.team, `PATCH /team/routes/r {"paths":["/pay"]}`, `POST /team/services/s/routes {"paths":["/pay"]}`,
		`PATCH /team/plugins/p/route {"paths":["/pay"]}`, "POST /team/history/"+revision+"/restore")
	// An operator gives the team's route a path below another workspace's path. The team can then edit
	// that route and add routes below it, but cannot shorten the path.
	g.wantStatus(200, g.root, `PATCH /team/routes/r {"paths":["/pay/team"]}`)
	g.wantStatus(200, g.team, `PATCH /team/routes/r {"strip_path":false}`, `PUT /team/routes/below {"paths":["/pay/team/v2"]}`)
	g.wantStatus(409, g.team, `PATCH /team/routes/r {"paths":["/pay/t"]}`)
	g.wantStatus(204, g.team, "DELETE /team/routes/below")
	g.wantStatus(200, g.root, `PATCH /team/routes/r {"paths":["=/pay/team"]}`)
	// A stored whole-segment path grants nothing.
	g.wantStatus(200, g.team, `PATCH /team/routes/r {"strip_path":true}`)
	g.wantStatus(409, g.team, `PUT /team/routes/below {"paths":["/pay/team/v2"]}`, `PATCH /team/routes/r {"methods":["GET"]}`)
	g.wantStatus(409, g.team, `PATCH /team/routes/r {"paths":["/pay/team"]}`, `PATCH /team/routes/r {"paths":["=/pay/teams"]}`)
}

func TestServerNameCollisions(t *testing.T) {
	g := newTenants(t, nil)
	with := func(name string) string {
		return `/certificates {"cert":"{vault://ours/c}","key":"{vault://ours/k}","snis":["` + name + `"]}`
	}
	g.wantStatus(201, g.root,
		`POST /team/vaults {"name":"env","prefix":"ours"}`, "POST /pay"+with("*.pay.test"), `POST /pay/routes {"hosts":["api.shop.test"]}`)
	g.wantStatus(409, g.team, "POST /team"+with("eu.pay.test"), "POST /team"+with("*.shop.test"))
	g.wantStatus(403, g.team, "POST /team"+with("*"))
	g.wantStatus(201, g.team, "POST /team"+with("team.test"))
	g.wantStatus(409, g.team, `PATCH /team/snis/team.test {"name":"api.shop.test"}`)
}

func TestDeletingWorkspaceRevokesPermissions(t *testing.T) {
	g := newTenants(t, nil)
	g.wantStatus(201, g.root, `POST /team/rbac/users {"name":"workspace-admin","user_token":"inside"}`)
	g.createUser("outside", `"workspace":"team","endpoint":"*","actions":"*"`)
	id := g.wantStatus(200, g.root, "GET /workspaces/team").id()
	g.wantStatus(200, g.root, "PUT /workspaces/"+id+` {"name":"renamed"}`, "PUT /workspaces/team {}")
	for _, token := range []string{g.team, "inside", "outside"} {
		g.wantStatus(200, token, "GET /renamed/services")
		g.wantStatus(403, token, "GET /team/services")
	}
	g.wantStatus(204, g.root, "DELETE /workspaces/renamed")
	g.wantStatus(200, g.root, "PUT /workspaces/"+id+` {"name":"renamed"}`)
	for token, status := range map[string]int{g.team: 401, "inside": 401, "outside": 403} {
		g.wantStatus(status, token, "GET /renamed/services")
	}
	// The command line can create a token before its workspace exists. Deleting the workspace also
	// deletes the token.
	early := g.createToken(access.TokenRequest{Role: access.Editor, Workspace: "later"})
	g.wantStatus(201, g.root, `POST /workspaces {"name":"later"}`)
	g.wantStatus(200, early, "GET /later/services")
	g.wantStatus(204, g.root, "DELETE /workspaces/later")
	g.wantStatus(200, g.root, "PUT /workspaces/later {}")
	g.wantStatus(401, early, "GET /later/services")
}

func TestConfigCreatesWorkspacesForAdminsOnly(t *testing.T) {
	g := newTenants(t, nil)
	editor := g.createToken(access.TokenRequest{Role: access.Editor})
	const document = ` {"_format_version":"3.0","_workspace":"fresh"}`
	g.wantStatus(403, editor, "POST /config"+document, "POST /config?merge=1"+document, "POST /config?dry_run=1"+document)
	g.wantStatus(404, g.root, "GET /workspaces/fresh")
	g.wantStatus(201, g.root, "POST /config"+document)
	g.wantStatus(201, editor, "POST /config"+document)
}

func TestHistoryOfAReusedID(t *testing.T) {
	g := newTenants(t, nil)
	created := g.wantStatus(201, g.root, `POST /pay/services {"host":"private.test"}`)
	g.wantStatus(204, g.root, "DELETE /pay/services/"+created.id())
	g.wantStatus(200, g.team, "PUT /team/services/"+created.id()+` {"host":"h"}`)
	history := "/team/history/" + created.header.Get("X-Sluice-Revision")
	g.wantStatus(200, g.team, "GET "+history+"/preview").wantAbsent("private.test")
	g.wantStatus(200, g.team, "POST "+history+"/restore")
	g.wantStatus(404, g.root, "GET /pay/services/"+created.id())
}
