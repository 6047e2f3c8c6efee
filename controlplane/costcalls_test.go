package controlplane

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
)

const mayLiftDenial = "any plugin may deny a name that goes away, and denied names have no index"

// walkAdminAPI measures all calls on a store with so many customers and APIs.
func walkAdminAPI(t *testing.T, size int) *costWalk {
	w := openCostWalk(t)
	subjects, parents := inputSubjects(t)
	w.prepare("POST /config " + parents)
	w.fill(size)

	w.walkInformation()
	w.walkLists(size)
	w.walkEntities(subjects)
	w.walkEdits()
	w.walkGroups()
	w.walkDocuments()
	w.walkHistory()
	w.walkRollouts()
	w.walkAccessControl()
	w.walkLogins()
	w.walkTenant()
	w.walkPluginEndpoints()
	w.walkFleet(size)

	return w
}

func (w *costWalk) walkInformation() {
	w.grows("the first call counts the plugins by name, which have no such index", "GET /")
	w.flat(`POST /consumers {"username":"new"}`, "GET /", `POST /routes/r0/plugins {"name":"cors"}`, "GET /")
	w.grows("the first call indexes the plugins by their scopes", "GET /routes/r0/plugin-chain")
	w.flat(`POST /routes/r0/plugins {"name":"bot-detection"}`, "GET /routes/r0/plugin-chain")
	w.flat("GET /routes/r0/filters/all", "GET /routes/r0/filters/enabled", "GET /routes/r0/filters/disabled")

	w.flat("GET /endpoints", "GET /status", "GET /timers", "GET /metrics", "GET /openapi.json", "GET /plugins/enabled", "GET /whoami")
	w.flat("GET /schemas/routes", "GET /schemas/plugins/acl", "GET /schemas/vaults/env", "GET /schemas/partials/redis-ee")
	w.flat("GET /plugins/schema/acl", "GET /schemas/filters/idle", "GET /workspaces/default/meta")
	w.flat(
		`POST /schemas/services/validate {"host":"h"}`,
		`POST /schemas/plugins/validate {"name":"cors"}`,
		`POST /schemas/vaults/validate {"name":"env","prefix":"mine"}`,
		`POST /schemas/partials/validate {"type":"redis-ee","config":{}}`,
	)
	w.refused(http.StatusNotImplemented, "GET /status/dns")
	w.grows("it checks all routes", "GET /clustering/problems", "GET /clustering/route-collisions")
}

func (w *costWalk) walkLists(size int) {
	w.lists(3, "/consumers?tags=customer,org77", "/consumers?tags=org77,customer", "/consumers?tags=org77/unused")
	w.lists(3, "/consumers?tags=customer,org77&sort_by=username", "/consumers?tags=customer,org77&search=c")
	w.lists(3, "/consumers?tags=customer,other&size=3", "/key-auths?size=3&expand=names", "/tags?size=3", "/tags/org77")
	w.lists(1, "/consumers?size=1&expand=total", "/consumers?tags=org77&size=1&expand=total")
	w.lists(1, "/consumers?custom_id=x0", "/upstreams/u0/targets/all")
	for _, list := range []string{"/consumers?tags=customer&", "/tags/customer?"} {
		most := mustObject(w.t, w.prepare(fmt.Sprint("GET ", list, "size=", size-3)).Body.String())
		w.lists(3, list+"offset="+schema.GetString(most, "offset"))
	}
	w.refused(http.StatusBadRequest, "POST /tags", "PUT /tags/t", "PATCH /tags/t", "DELETE /tags/t")

	w.lists(1, "/key-auths?key=k6", "/key-auths?consumer=c6", "/consumers?username=c6", "/acls?consumer=c6&group=paying")
	w.grows("the first miss indexes the names that have capitals", "DELETE /consumers/nobody")
	w.flat("DELETE /consumers/Nobody", "DELETE /key-auths/none")
	w.refused(http.StatusNotFound, "DELETE /consumers/C6")
	w.grows("a text search has no index", "GET /consumers?search=c0", "GET /consumers?name_contains=c0")
	w.grows("only IDs are stored in order", "GET /consumers?sort_by=username&size=3")
	w.grows("plugins have no index by name", "GET /plugins?name=cors", "GET /plugins?search=r0&search_in=route")

	w.lists(3, "/routes?size=3&expand=authentication,health", "/services?size=3&expand=health", "/upstreams?size=3&expand=health")
	w.grows("it reads the authentication plugins of all routes", "GET /routes?authentication=none")
	w.grows("health, traffic and hosts have no index", "GET /routes?health=failing", "GET /services?sort_by=requests&size=3", "GET /services?upstream=u0")
	w.grows("it counts the index entries of the members", "GET /consumer_groups?expand=consumer_counts")
}

// walkEdits makes the writes that check more than a schema.
func (w *costWalk) walkEdits() {
	w.flat(`PATCH /routes/r5 {"paths":["/moved"]}`, `PATCH /routes/r5?dry_run=1 {"paths":["/tried"]}`, `PATCH /services/s5 {"host":"u6"}`)
	w.grows(mayLiftDenial,
		`PATCH /consumers/c5 {"username":"renamed"}`, `PATCH /consumer_groups/p {"name":"renamed"}`, `PATCH /routes/r5 {"name":"renamed"}`)
	w.flat("DELETE /key-auths/k6", "DELETE /consumers/c6/acls/paying", "DELETE /consumers/c7?dry_run=1", "DELETE /consumers/c7")
	w.flat("DELETE /routes/r7", "DELETE /services/s7", "DELETE /upstreams/u7")
	w.flat(`PUT /routes/explain {"paths":["/explain"]}`, "PATCH /routes/explain", "DELETE /routes/explain")

	const batch = `{"operations":[{"method":"POST","path":"/consumers","body":{"username":"batched"}}]}`
	w.grows("the first review of new access indexes the revocations in the history", "POST /batch?dry_run=1 "+batch)
	w.flat("POST /batch?dry_run=1 "+batch, "POST /batch "+batch)

	w.flat(`POST /partials {"name":"redis","type":"redis-ce","config":{"host":"127.0.0.1"}}`)
	w.flat(`POST /routes/r0/plugins {"name":"rate-limiting","config":{"minute":1},"partials":[{"name":"redis"}]}`)
	w.lists(1, "/partials/redis/links")

	w.grows("the configs that have the name must fit the definition",
		`POST /cloned-plugins {"name":"second-acl","ref":"acl"}`,
		`POST /custom-plugins {"name":"uploaded","schema":"return {fields = {}}","handler":"return {PRIORITY = 1}"}`,
	)
	w.flat(`POST /routes/r0/plugins {"name":"uploaded"}`)

	const target = "PUT /upstreams/u0/targets/127.0.0.1:80"
	w.flat(target+"/unhealthy", target+"/healthy", target+"/127.0.0.1/unhealthy", target+"/127.0.0.1/healthy")

	w.grows("a key that comes only as a hash is compared with the hash of each plain key",
		`POST /consumers/c0/key-auth {"key_hash":"`+strings.Repeat("a", 64)+`"}`)
	w.grows("an ordering can form a cycle with that of any plugin, and orderings have no index",
		`POST /routes/r1/plugins {"name":"cors","ordering":{"before":{"access":["acl"]}}}`)
}

func (w *costWalk) walkGroups() {
	const plan = "/consumer_groups/plan"
	const few = "/consumer_groups/few"
	w.lists(3, plan+"/consumers?size=3", few+"/consumers?search=c", few+"/consumers?tags=customer", few+"/consumers?sort_by=username")
	w.flat("GET "+few, "GET "+plan+"?list_consumers=false")
	w.grows("the response has all members", "GET "+plan)
	w.wantRoundTrips(1)
	w.grows("memberships have neither the names nor the tags of the members", "GET "+plan+"/consumers?tags=org77")

	w.flat("POST "+plan+`/consumers {"consumer":"c0"}`, "GET "+plan+"/consumers/c0", "DELETE "+plan+"/consumers/c0")
	const groups = "/consumers/c0/consumer_groups"
	w.flat("POST "+groups+` {"group":"plan"}`, "GET "+groups, "GET "+groups+"/plan", "DELETE "+groups+"/plan", "DELETE "+groups)
	w.flat("DELETE " + few + "/consumers")

	const override = plan + "/overrides/plugins/rate-limiting-advanced"
	w.flat("PUT "+override+` {"config":{"limit":[1],"window_size":[60]}}`, "DELETE "+override)
}

func (w *costWalk) walkDocuments() {
	const selected = ` {"_format_version":"3.0","_info":{"select_tags":["team"]},"routes":[%s]}`
	for _, route := range []string{`{"name":"team","paths":["/created"]}`, `{"name":"team","paths":["/updated"]}`} {
		document := fmt.Sprintf(selected, route)
		preview := w.flat("POST /config/sync?dry_run=1" + document)
		w.flat("POST /config/sync?fingerprint=" + schema.GetString(preview, "fingerprint") + document)
	}
	w.grows(mayLiftDenial, "POST /config/sync"+fmt.Sprintf(selected, `{"name":"other","paths":["/other"]}`))

	const customer = ` {"_format_version":"3.0","consumers":[{"username":"merged","keyauth_credentials":[{"key":"merged"}]}]}`
	w.flat("POST /config?merge=1&dry_run=1"+customer, "POST /config?merge=1"+customer)

	w.flat("GET /config/sync?tags=team")
	w.grows("the response has all entities", "GET /config", "GET /config/sync")
	w.grows("it would delete all other entities", "POST /config?dry_run=1"+customer)
}

func (w *costWalk) walkHistory() {
	revision := w.prepare(`PATCH /routes/r2 {"paths":["/good"]}`).Header().Get("X-Sluice-Revision")
	w.prepare(`PATCH /routes/r2 {"paths":["/bad"]}`)
	w.must(w.audit.Flush(w.t.Context()))

	w.grows("the first call looks for the last revision that cannot be undone", "GET /history?size=3")
	w.grows("a text search has no index", "GET /history?search=nothing")
	w.lists(3, "/history?size=3", "/clustering/revisions?size=3", "/audit/requests?size=3", "/audit/objects?size=3")
	w.flat("GET /clustering/revisions/"+revision, "GET /history/"+revision)
	w.flat("GET /history/"+revision+"/preview", "POST /history/"+revision+"/restore")
}

func (w *costWalk) walkRollouts() {
	const start = `POST /rollouts {"stages":[{"percent":50}],"operations":[{"method":"PATCH","path":"/routes/r3","body":{"paths":["/new"]}}]}`
	for _, end := range []string{"/abort", "/promote"} {
		rollout := "/rollouts/" + schema.GetString(w.flat(start), "id")
		w.flat("GET /rollouts", "GET "+rollout, "POST "+rollout+"/pause", "POST "+rollout+"/resume", "POST "+rollout+end)
	}
}

func (w *costWalk) walkAccessControl() {
	const role = "/rbac/roles/role"
	const rule = role + "/endpoints/default/routes"
	w.flat(`POST /rbac/roles {"name":"role"}`, "GET /rbac/roles", "GET "+role, "PATCH "+role, "PUT "+role, "GET "+role+"/permissions")
	w.flat("POST "+role+`/endpoints {"endpoint":"/routes","actions":"read"}`, "GET "+role+"/endpoints", "GET "+role+"/entities")
	w.flat("GET "+rule, "PATCH "+rule, "DELETE "+rule)
	w.refused(http.StatusBadRequest, "POST "+role+"/entities")

	w.flat(`POST /rbac/users {"name":"it","user_token":"a token"}`, "GET /rbac/users/it/permissions", `POST /groups {"name":"it"}`)
	w.walkRoleHolder("/rbac/users", `{"roles":"role"}`)
	w.walkRoleHolder("/groups", `{"rbac_role_id":"role"}`)

	const identity = "/admins/it/identity"
	w.flat(`POST /admins {"username":"it"}`, "GET /admins/it/workspaces")
	w.flat("PUT "+identity+` {"issuer":"i","subject":"s"}`, "GET "+identity, "DELETE "+identity)
	w.walkRoleHolder("/admins", `{"roles":"role"}`)

	w.flat(`POST /admin-tokens {"name":"it","role":"editor"}`, "GET /admin-tokens", "GET /admin-tokens/it", "DELETE /admin-tokens/it")
	w.flat("DELETE " + role)
}

func (w *costWalk) walkRoleHolder(collection, roles string) {
	item := collection + "/it"
	w.flat("GET "+collection, "GET "+item, "PATCH "+item, "PUT "+item)
	w.flat("POST "+item+"/roles "+roles, "GET "+item+"/roles", "DELETE "+item+"/roles "+roles, "DELETE "+item)
}

func (w *costWalk) walkLogins() {
	invitation := w.flat(`POST /admins {"username":"ann"}`)
	defer w.with("Kong-Admin-Token", "", "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte("ann:s3cr3t one")))()

	w.flat(registration(schema.GetString(invitation, "token")), "GET /auth", "POST /auth", "GET /userinfo", "PATCH /admins/self/token")
	w.flat(`PATCH /admins/self/password {"old_password":"s3cr3t one","password":"s3cr3t two"}`, "DELETE /auth")
}

// walkTenant calls as the editor of a small workspace beside the large one.
func (w *costWalk) walkTenant() {
	w.flat(`POST /workspaces {"name":"team"}`)
	token := w.flat(`POST /admin-tokens {"name":"tenant","role":"editor","workspace":"team"}`)
	restore := w.with("Kong-Admin-Token", schema.GetString(token, "token"))

	w.flat(`POST /team/services {"name":"s","host":"team.test"}`, `POST /team/services/s/plugins {"name":"key-auth"}`)
	w.flat(`POST /team/consumers {"username":"c"}`, "POST /team/consumers/c/key-auth", "GET /team/consumers?search=c")
	w.flat("GET /team/config/sync", "DELETE /team/consumers/c")
	w.grows("a tenant's route must take no request from any route of another workspace",
		`POST /team/services/s/routes {"hosts":["team.test"],"paths":["/own"]}`)

	restore()
	w.flat("GET /workspaces/team/meta", "DELETE /workspaces/team?cascade=true")
}

func (w *costWalk) walkPluginEndpoints() {
	insert := func(kind string, o schema.Object) {
		_, err := w.catalog.Insert(w.t.Context(), w.kinds.ByKind(kind), o)
		w.must(err)
	}

	const keyset = "/jwt-signer/jwks/set"
	insert("jwt_signer_jwks", schema.Object{"name": "set", "keys": "{}", "rotated_at": 1})
	w.flat("GET /jwt-signer/jwks", "GET "+keyset, "POST "+keyset+"/rotate", "DELETE "+keyset)

	// The host's order is under way, so that none goes to the CA.
	ca := httptest.NewServer(http.NotFoundHandler())
	defer ca.Close()
	insert("acme_storage", schema.Object{"key": "kong_acme:update_lock:a.test", "value": "placeholder"})
	w.prepare(`POST /plugins {"name":"acme","config":{"account_email":"a@a.test","storage":"kong","api_uri":"` + ca.URL + `"}}`)
	w.prepare("POST /certificates/" + parentID + `/snis {"name":"a.test","tags":["managed-by-acme"]}`)

	w.grows("the plugin looks for its config, and plugins have no index by name",
		`POST /acme {"host":"a.test"}`, "GET /acme/certificates", "GET /acme/certificates/a.test")
	w.flat("PATCH /acme")
}

func (w *costWalk) walkFleet(size int) {
	last := numberedID(size - 1)
	key := strings.Repeat("a", 64)
	defer w.connectNode(subjectID, map[string]string{
		"explain": fmt.Sprintf(`{"revision":1,"matched":true,"path":"/","route":%[1]s,"service":%[1]s,"matched_prefix":"/",`+
			`"uri_captures":[],"candidates":[],"answer":null,"upstream":null}`, `{"id":"`+last+`","name":"last"}`),
		"get":      `{"status":200,"headers":{},"body":"","body_len":0,"timestamp":1,"ttl":1,"version":1}`,
		"requests": `{"data":[{"started_at":1}]}`,
		"trace":    "{}",
		"delete":   "true",
	})()

	// The ledger is not the store, and is not counted. It has no order by requests, so each page adds up all its consumers.
	w.lists(3, "/usage?size=3", "/usage?size=3&sort_by=requests&sort_desc=true", "/usage?size=3&sort_by=429")
	w.lists(1, "/usage/quotas?consumers="+last)
	w.lists(3, "/routes/r0/callers?size=3", "/consumers/c0/routes?size=3")
	w.flat("GET /consumers/c0/usage", "DELETE /consumers/c0/usage")
	w.grows("it compares all consumers", "GET /usage?search=c0", "GET /usage?size=3&sort_by=name", "GET /usage?size=3&sort_by=quota")

	w.flat("GET /routes/explain?path=/api/0/", `POST /routes/explain {"path":"/api/0/"}`)
	w.wantRoundTrips(2) // before and after the node's reply
	w.flat("POST /routes/r0/trace", "GET /upstreams/u0/health")
	w.flat("GET /debug/requests", "GET /debug/requests/"+key[:32], "GET /debug/node/log-level", "PUT /debug/node/log-level/warn")
	w.flat("PUT /debug/cluster/log-level/warn", "PUT /debug/cluster/control-planes-nodes/log-level/warn")

	w.flat("DELETE /cache", "DELETE /cache/key")
	w.refused(http.StatusNotFound, "GET /cache/key")
	for _, name := range []string{"proxy-cache", "proxy-cache-advanced"} {
		plugin := w.flat(`POST /routes/r4/plugins {"name":"` + name + `","config":{"strategy":"memory"}}`)
		entry := "/" + name + "/" + key
		ownEntry := "/" + name + "/" + schema.GetString(plugin, "id") + "/caches/" + key
		w.flat("GET "+entry, "DELETE "+entry, "GET "+ownEntry, "DELETE "+ownEntry, "DELETE /"+name)
	}

	w.flat("GET /clustering/status", "GET /clustering/data-planes", "GET /clustering/control-planes", "GET /clustering/traffic")
	w.flat("GET /clustering/unhealthy-targets", "POST /clustering/release")
	w.refused(400, "POST /clustering/alerts/test") // there is no alert_webhook_url
	token := "/clustering/tokens/" + schema.GetString(w.flat(`POST /clustering/tokens {"address":"127.0.0.1:8005"}`), "id")
	w.flat("GET /clustering/tokens", "GET "+token, "DELETE "+token)

	const node = "/clustering/data-planes/" + subjectID
	w.flat("GET "+node, "POST "+node+"/drain", "DELETE "+node+"/drain", "POST "+node+"/revoke", "DELETE "+node)
}
