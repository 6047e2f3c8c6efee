package admin_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func rolloutBody(requests ...string) string {
	return strings.TrimSuffix(batchBody(requests...), "}") + `,"stages":[{"percent":25},{"percent":50}]}`
}

func TestRolloutConflicts(t *testing.T) {
	g := newTenants(t, nil)
	g.wantStatus(200, g.root, "POST /batch "+batchBody(
		`PUT /services/changed {"host":"h"}`, `PUT /services/needed {"host":"h"}`, `PUT /services/deleted {"host":"h"}`,
		`PUT /consumers/deleted`, `PUT /consumers/deleted/key-auth/revoked`, `PUT /consumers/c`, `PUT /consumers/c/oauth2/app {"name":"app"}`,
	))
	service, app := g.wantStatus(200, g.root, "GET /services/deleted").id(), g.wantStatus(200, g.root, "GET /oauth2/app").id()
	r := "/rollouts/" + g.wantStatus(201, g.root, "POST /rollouts "+rolloutBody(
		`PATCH /services/changed {"port":1}`, `DELETE /services/deleted`, `DELETE /consumers/deleted`,
		`PUT /services/needed/routes/new {"paths":["/"]}`, `POST /plugins {"name":"cors"}`, `PUT /pay/consumers/c`, `PUT /consumers/c/key-auth/s3cr3t`,
	)).wantAbsent("s3cr3t").id()
	g.wantStatus(404, g.root, "GET /routes/new")
	for _, request := range []string{
		`PATCH /services/changed {"retries":1}`, `DELETE /services/changed`, `PATCH /services/deleted {"port":2}`, `DELETE /services/needed`,
		`POST /services/deleted/routes {"paths":["/"]}`, `PUT /routes/new {"paths":["/x"]}`, `POST /plugins {"name":"cors"}`, `DELETE /workspaces/pay`,
		`PUT /consumers/c/key-auth/s3cr3t {}`, `POST /config {"_format_version":"3.0"}`, `POST /config?dry_run=1 {"_format_version":"3.0"}`,
		`POST /history/2/restore`, "POST /batch " + batchBody(`DELETE /services/needed`), "POST /rollouts " + rolloutBody(`PUT /consumers/other`),
	} {
		g.wantStatus(409, g.root, request).wantBody(strings.TrimPrefix(r, "/rollouts/")).wantAbsent("s3cr3t")
	}
	g.wantStatus(204, g.root, "DELETE /key-auths/revoked")
	g.wantStatus(200, g.root, `PATCH /services/needed {"port":2}`, `PUT /team/routes/new {"paths":["/x"]}`)
	token := g.wantStatus(201, g.root, `POST /oauth2_tokens {"expires_in":600,"credential":{"id":"`+app+`"},"service":{"id":"`+service+`"}}`).id()

	g.wantStatus(200, g.root, "POST "+r+"/promote").wantBody(`"stage":1,"stage_started_at"`)
	g.wantStatus(200, g.root, "POST "+r+"/promote").wantBody(`"state":"completed"`)
	g.wantStatus(409, g.root, "POST "+r+"/abort", "POST "+r+"/pause", "POST "+r+"/resume", "POST "+r+"/promote")
	g.wantStatus(200, g.root, "GET /routes/new/service").wantBody(`"port":2`)
	g.wantStatus(404, g.root, "GET /services/deleted", "GET /oauth2_tokens/"+token, "GET /rollouts/none", "GET /rollouts/"+token)
	g.wantStatus(200, g.root, "GET /audit/objects").wantBody(`"dao_name":"rollouts"`).wantBody(": complete").wantAbsent("s3cr3t")
}

func TestRolloutRequestErrors(t *testing.T) {
	g := newTenants(t, nil)
	change := "POST /rollouts " + strings.TrimSuffix(batchBody("PUT /consumers/c"), "}")
	for rest, field := range map[string]string{
		`[]`:                                "stages",
		`[{}]`:                              "percent or labels",
		`[{"percent":0}]`:                   "percent",
		`[{"percent":101}]`:                 "percent",
		`[{"percent":"1"}]`:                 "percent",
		`[{"percent":50},{"percent":25}]`:   "index 1",
		`[{"percent":1,"bake_seconds":-1}]`: "bake_seconds",
		`[{"percent":1,"bake":1}]`:          "bake",
		`[{"percent":1}],"config":{}`:       "either",
		`[{"percent":1}],"gates":{"disabled":["rejected_config"]}`: "disabled",
		`[{"labels":[]}]`: "labels",
		`[{"percent":1}],"gates":{"expected_statuses":[200]}`: "expected_statuses",
		`[{"percent":1}],"gates":{"max_success_decrease":2}`:  "max_success_decrease",
	} {
		g.wantStatus(400, g.root, change+`,"stages":`+rest+"}").wantBody(field)
	}
	g.wantStatus(400, g.root, "POST /rollouts "+rolloutBody(`POST /workspaces {"name":"w"}`), "POST /team/rollouts "+rolloutBody(`PUT /pay/consumers/c`))
	for _, config := range []string{`""`, `1`, `{}`, `{"_format_version":"3.0","services":[{}]}`, `{"_format_version":"3.0","_workspace":"w"}`} {
		g.wantStatus(400, g.root, `POST /rollouts {"stages":[{"percent":1}],"config":`+config+`}`)
	}
	g.wantStatus(404, g.root, "POST /rollouts "+rolloutBody(`PUT /consumers/c`, `PATCH /services/none`)).wantBody(`"index":1`)
	g.wantStatus(200, g.root, "POST /rollouts?dry_run=1 "+rolloutBody(`PUT /consumers/c`)).wantBody(`"created":1`)
	g.wantStatus(200, g.root, "GET /rollouts").wantBody(`"data":[]`)
	g.wantStatus(201, g.root, `POST /workspaces {"name":"rollouts"}`, `POST /rollouts/consumers {"username":"c"}`)
}

func TestRolloutAccess(t *testing.T) {
	g := newTenants(t, nil)
	reader := g.createToken(access.TokenRequest{Role: access.ReadOnly})
	g.wantStatus(403, reader, "POST /rollouts "+rolloutBody(`PUT /consumers/c`))
	g.wantStatus(403, g.team,
		"POST /team/rollouts "+rolloutBody(`PUT /pay/consumers/c`),
		`POST /team/rollouts {"stages":[{"percent":1}],"config":{"_format_version":"3.0"}}`)
	r := "/rollouts/" + g.wantStatus(201, g.root,
		`POST /rollouts {"stages":[{"percent":1}],"config":"_format_version: '3.0'\nconsumers: [{username: c}]"}`).id()
	g.wantStatus(200, reader, "GET "+r)
	g.wantStatus(403, reader, "POST "+r+"/abort")
	g.wantStatus(404, g.team, "GET /team"+r, "POST /team"+r+"/abort")
	g.wantStatus(200, g.team, "GET /team/rollouts").wantBody(`"data":[]`)
	g.wantStatus(200, g.root, "POST "+r+"/promote", "GET /consumers/c")

	r = "/team/rollouts/" + g.wantStatus(201, g.team, "POST /team/rollouts "+rolloutBody(`PUT /routes/r {"paths":["/pay/x"]}`)).id()
	g.wantStatus(200, g.team, "GET "+r).wantBody(`"checks":[]`)
	g.wantStatus(200, g.root, `PUT /pay/routes/r {"paths":["/pay"]}`)
	g.wantStatus(409, g.team, "POST "+r+"/promote?full=1").wantBody("collides")
	g.wantStatus(204, g.root, "DELETE /pay/routes/r")
	g.wantStatus(200, g.team, "POST "+r+"/promote?full=1", "GET /team/routes/r")
}

func TestOperatorRolloutPreemptsPausedTenantRollout(t *testing.T) {
	g := newTenants(t, nil)
	r := "/team/rollouts/" + g.wantStatus(201, g.team, "POST /team/rollouts "+rolloutBody(`PUT /consumers/first`)).
		wantBody(`"state":"paused"`).
		wantBody("protected_until").
		id()
	g.wantStatus(409, g.team, "POST /team/rollouts "+rolloutBody(`PUT /consumers/second`))
	g.wantStatus(404, g.root, "POST /rollouts "+rolloutBody(`PATCH /services/none`))
	g.wantStatus(200, g.root, "POST /rollouts?dry_run=1 "+rolloutBody(`PUT /consumers/c`))
	g.wantStatus(200, g.team, "GET "+r).wantBody(`"state":"paused"`)

	next := "/rollouts/" + g.wantStatus(201, g.root, "POST /rollouts "+rolloutBody(`PUT /consumers/c`)).id()
	g.wantStatus(200, g.team, "GET "+r).wantBody(`"state":"rolled_back"`).wantBody(`"action":"rollback","stage":0,"actor":""`)
	g.wantStatus(409, g.team, "POST /team/rollouts "+rolloutBody(`PUT /consumers/second`))
	g.wantStatus(200, g.root, "POST "+next+"/promote?full=1", "GET /consumers/c")
	g.wantStatus(404, g.team, "GET /team/consumers/first")
}

func TestTenantCannotControlOperatorRollout(t *testing.T) {
	g := newTenants(t, nil)
	start := "POST /team/rollouts " + rolloutBody(`PUT /consumers/c`)
	r := "/team/rollouts/" + g.wantStatus(201, g.root, start).id()
	for _, action := range []string{"pause", "resume", "promote", "promote?full=1", "abort"} {
		g.wantStatus(403, g.team, "POST "+r+"/"+action).wantBody("only an operator")
	}
	g.wantStatus(200, g.team, "GET "+r)
	g.wantStatus(200, g.root, "POST "+r+"/abort")
	for _, caller := range []string{g.team, g.root} {
		g.wantStatus(200, caller, "POST /team/rollouts/"+g.wantStatus(201, g.team, start).id()+"/abort")
	}
}

// Deleting an entity that exists only in a running rollout must fail. A 204 would suggest that a
// credential was revoked while data planes still accept it.
func TestDeleteOfStagedEntityIsRefused(t *testing.T) {
	g := newTenants(t, nil)
	const id = "00000000-0000-4000-8000-000000000001"
	g.wantStatus(200, g.root, "PUT /consumers/c")
	r := g.wantStatus(201, g.root, "POST /rollouts "+rolloutBody(`PUT /consumers/c/key-auth/`+id+` {"key":"s3cr3t"}`, `PUT /consumers/new`)).id()
	for _, path := range []string{"/key-auths/s3cr3t", "/key-auths/" + id, "/consumers/c/key-auth/s3cr3t", "/consumers/new"} {
		g.wantStatus(409, g.root, "DELETE "+path).wantBody(r).wantAbsent("s3cr3t")
	}
	g.wantStatus(204, g.root, "DELETE /key-auths/unknown", "DELETE /consumers/c")
	g.wantStatus(200, g.root, "GET /rollouts/"+r).wantBody(`"state":"rolled_back"`)
}
