package admin_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"uuid"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// namedDenial is a plugin that denies by the name OLD, which target holds. list is the path of the list that
// has the name, or "" for the condition.
type namedDenial struct{ plugin, target, list, config, condition string }

const (
	mcpDefault = `{"mode":"listener","include_consumer_groups":true,"default_acl":[{"deny":["OLD"]}]}`
	mcpTool    = `{"mode":"passthrough-listener","include_consumer_groups":true,"tools":[{"name":"t","description":"d","acl":{"deny":["OLD"]}}]}`
)

func aiPolicy(kind, key string) string {
	return `{"strategy":"local","policies":[{"match":[{"type":"` + kind + `","key":"` + key + `","values":["OLD"]}],"limits":[{"limit":1,"window_size":60}]}]}`
}

// listDenials has a case for each list and target that a plugin declares with schema.DeniesBy.
var listDenials = []namedDenial{
	{"acl", "consumer_groups.name", "deny", `{"deny":["other","OLD"]}`, ""},
	{"acl", "consumers.username", "deny", `{"deny":["other","OLD"]}`, ""},
	{"acl", "consumers.custom_id", "deny", `{"deny":["other","OLD"]}`, ""},
	{"ai-mcp-proxy", "consumers.username", "default_acl.deny", mcpDefault, ""},
	{"ai-mcp-proxy", "consumers.custom_id", "default_acl.deny", mcpDefault, ""},
	{"ai-mcp-proxy", "consumer_groups.name", "default_acl.deny", mcpDefault, ""},
	{"ai-mcp-proxy", "consumers.username", "tools.acl.deny", mcpTool, ""},
	{"ai-mcp-proxy", "consumers.custom_id", "tools.acl.deny", mcpTool, ""},
	{"ai-mcp-proxy", "consumer_groups.name", "tools.acl.deny", mcpTool, ""},
	{"ai-rate-limiting-advanced", "consumers.username", "policies.match.values", aiPolicy("consumer", "username"), ""},
	{"ai-rate-limiting-advanced", "consumers.custom_id", "policies.match.values", aiPolicy("consumer", "custom_id"), ""},
	{"ai-rate-limiting-advanced", "consumer_groups.name", "policies.match.values", aiPolicy("consumer_group", "name"), ""},
	{
		"rate-limiting-advanced", "consumer_groups.name", "consumer_groups",
		`{"limit":[9],"window_size":[60],"enforce_consumer_groups":true,"consumer_groups":["OLD"]}`, "",
	},
}

// nameConditions are pairs of a target and a condition that holds while it is OLD.
var nameConditions = [][2]string{
	{"consumers.username", `consumer.username == "OLD"`},
	{"consumers.username", `consumer.username != null && consumer.username in ['a', "OLD"]`},
	{"consumers.custom_id", `'OLD' == consumer.custom_id`},
	{"consumer_groups.name", `consumer_group.names != null && "OLD" in consumer_group.names`},
	{"routes.name", `route.name == "OLD" && service.name != "other"`},
	{"routes.name", `!(route.name != "OLD")`},
	{"services.name", `service.name == "OLD" || http.path == "/OLD"`},
}

// denies reports whether a stored plugin denies the entity of the case while it has a name.
func (d *namedDenial) denies(t *testing.T, plugin schema.Object, name string) bool {
	t.Helper()
	if d.list != "" {
		return slices.Contains(valuesAt(plugin["config"], strings.Split(d.list, ".")), any(name))
	}
	c, err := condition.Compile(schema.GetString(plugin, "condition"))
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]string{d.target: name}
	holds, err := c.Eval(&expression.Request{Exchange: &pdk.Exchange{
		Route: &entity.Route{Name: names["routes.name"]}, Service: &entity.Service{Name: cmp.Or(names["services.name"], "s")},
		Consumer:       &entity.Consumer{Username: names["consumers.username"], CustomID: names["consumers.custom_id"]},
		ConsumerGroups: []*entity.ConsumerGroup{{Name: names["consumer_groups.name"]}},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return holds
}

func valuesAt(v any, path []string) (found []any) {
	if list, ok := v.([]any); ok {
		for _, element := range list {
			found = append(found, valuesAt(element, path)...)
		}
		return found
	}
	if len(path) == 0 {
		return []any{v}
	}
	o, _ := v.(schema.Object)
	return valuesAt(o[path[0]], path[1:])
}

// A request that the configuration denies stays denied after an entity that the rule names is renamed.
func TestLawDenialSurvivesARename(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	fixture := plugintest.NewFixture(t, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 15500}) // no plugin runs
	cases := slices.Clone(listDenials)
	for _, p := range plugins.All {
		if p.Role == pdk.RoleOptional || p.NeverRefuses {
			continue
		}
		m := plugintest.Of(t, p.Name)
		config := m.Example
		if len(m.Cases) > 0 {
			config = m.Cases[0].Config
		}
		c := nameConditions[random.IntN(len(nameConditions))]
		cases = append(cases, namedDenial{p.Name, c[0], "", cmp.Or(fixture.Expand(config), "{}"), c[1]})
	}
	g := newTenants(t, nil)
	for i, d := range cases {
		t.Run(d.plugin, func(t *testing.T) {
			g.T = t
			old, fresh := fmt.Sprint("old", random.Uint32()), fmt.Sprint("new", random.Uint32())
			checkRenames(g, &d, []string{"/default", "/team"}[i%2], old, fresh)
		})
	}
}

// checkRenames renames the entity of a case on every write path.
func checkRenames(g *tenants, d *namedDenial, workspace, old, fresh string) {
	id, pluginID := uuid.New().String(), uuid.New().String()
	kind, field, _ := strings.Cut(d.target, ".")
	path := workspace + "/" + kind + "/" + id

	named := func(name string) string {
		more := map[string]string{"services": `,"host":"h"`, "routes": `,"paths":["/a"]`}[kind]
		return fmt.Sprintf(`{"id":%q,%q:%q%s}`, id, field, name, more)
	}

	document := func(name, denied string) string {
		names := strings.NewReplacer("OLD", denied)
		plugin := schema.Object{"id": pluginID, "name": d.plugin, "config": json.RawMessage(names.Replace(d.config))}
		if d.condition != "" {
			plugin["condition"] = names.Replace(d.condition)
		}
		text, err := json.Marshal(plugin)
		if err != nil {
			g.Fatal(err)
		}
		return fmt.Sprintf(`{"_format_version":"3.0",%q:[%s],"plugins":[%s]}`, kind, named(name), text)
	}

	wantDenied := func(after string) {
		g.Helper()
		var page struct{ Data []schema.Object }
		var plugin schema.Object
		g.wantStatus(200, g.root, "GET "+workspace+"/"+kind).decode(&page)
		g.wantStatus(200, g.root, "GET "+workspace+"/plugins/"+pluginID).decode(&plugin)
		if name := schema.GetString(page.Data[0], field); !d.denies(g.T, plugin, name) {
			g.Errorf("after %s, %s %q is not denied by %v %v", after, d.target, name, plugin["condition"], d.list)
		}
	}

	first := g.wantStatus(201, g.root, "POST "+workspace+"/config "+document(old, old)).revision()
	wantDenied("the first load")

	for _, request := range []string{
		"PATCH " + path + " " + named(fresh),
		"PUT " + path + " " + named(fresh),
		`POST /batch {"operations":[{"method":"PATCH","path":"` + path + `","body":` + named(fresh) + `}]}`,
	} {
		if d.condition != "" {
			g.wantStatus(400, g.root, request).wantBody("would lift its denial")
			wantDenied(request)
			continue
		}

		g.wantStatus(200, g.root, request).wantWarning("so it now names")
		wantDenied(request)
		if got := g.wantStatus(200, g.root, "POST "+workspace+"/history/"+first+"/restore").warnings(); got != "" {
			g.Errorf("the rollback warns %q, want nothing", got)
		}
		wantDenied("a rollback")
	}

	for _, endpoint := range []string{"/config", "/config?merge=1", "/config/sync", "/config/sync?dry_run=1"} {
		g.wantStatus(400, g.root, "POST "+workspace+endpoint+" "+document(fresh, old)).wantBody("would lift its denial").wantBody(pluginID)
	}

	if got := g.wantStatus(200, g.root, "POST "+workspace+"/config/sync "+document(fresh, fresh)).warnings(); strings.Contains(got, "lift") {
		g.Errorf("a document that renames both warns %q", got)
	}
	wantDenied("a document")

	g.wantStatus(200, g.root, "POST "+workspace+"/config/sync?dry_run=1 "+document(fresh, old)).wantWarning("lifts a denial")
	g.wantStatus(201, g.root, "POST "+workspace+`/config {"_format_version":"3.0"}`)
}

// TestEveryListOfNamesIsDeclared keeps a new plugin from escaping the law.
func TestEveryListOfNamesIsDeclared(t *testing.T) {
	// These lists look as if they could deny by an entity's name.
	harmless := map[string]string{
		"acl allow":                          "a renamed group loses access",
		"acl deny_when":                      "it is not supported",
		"ai-prompt-guard deny_patterns":      "it matches prompts",
		"bot-detection deny":                 "it matches user agents",
		"canary groups":                      "it picks an upstream by ACL groups",
		"geo-restriction allow":              "it has countries",
		"geo-restriction deny":               "it has countries",
		"ip-restriction allow":               "it has addresses",
		"ip-restriction deny":                "it has addresses",
		"ldap-auth-advanced groups_required": "it has groups of the directory",
		"openid-connect groups_required":     "it has groups of the provider",
	}

	suspect := regexp.MustCompile(`(?i)\b(deny|denied|block\w*|consumers?|groups?)\b`)
	for _, p := range plugins.All {
		if p.Role == pdk.RoleOptional {
			continue
		}

		declared := map[string]bool{}
		var walk func(f *schema.Field, prefix string)
		walk = func(f *schema.Field, prefix string) {
			for _, rule := range cmp.Or(f.Hints, &schema.Hints{}).Rules {
				for _, name := range rule.Fields {
					if rule.Type == schema.RuleDenial {
						declared[prefix+name] = true
						wantLawCases(t, p.Name, prefix+name, rule.Targets)
					}
				}
			}

			for i := range f.Fields {
				member := &f.Fields[i]
				path := prefix + member.Name
				walk(cmp.Or(member.Elements, member), path+".")
				isList := member.Elements != nil && member.Elements.Type == schema.String && member.Elements.OneOf == nil
				isClaimPath := strings.HasSuffix(member.Name, "_claim")
				words := strings.ReplaceAll(member.Name, "_", " ") + " " + member.Description
				isKnown := declared[path] || isClaimPath || harmless[p.Name+" "+path] != ""
				if isList && suspect.MatchString(words) && !isKnown {
					t.Errorf("%s %s: declare it with schema.DeniesBy, or say why it denies no entity by name", p.Name, path)
				}
			}
		}

		walk(p.Schema.Field("config"), "")
	}
}

func wantLawCases(t *testing.T, plugin, list string, targets []string) {
	t.Helper()
	for _, target := range targets {
		isCovered := slices.ContainsFunc(listDenials, func(d namedDenial) bool { return d.plugin == plugin && d.list == list && d.target == target })
		if !isCovered && target != "acls.group" { // an ACL group has no entity to rename
			t.Errorf("%s %s: listDenials has no case for %s", plugin, list, target)
		}
	}
}

func TestLiftedDenialsAreReported(t *testing.T) {
	g := newTenants(t, nil)
	const acl = `PUT /plugins/acl {"name":"acl","config":{"include_consumer_groups":true,"deny":[%s]}}`
	group := g.wantStatus(201, g.root, `POST /consumers {"username":"bob"}`, `POST /consumer_groups {"name":"banned"}`).id()
	member := g.wantStatus(201, g.root, `POST /consumers/bob/acls {"group":"label"}`).id()
	g.wantStatus(200, g.root, fmt.Sprintf(acl, `"banned","label"`))

	for _, request := range []string{"PUT /team/consumer_groups/banned {}", "DELETE /team/consumer_groups/banned"} {
		method, rest, _ := strings.Cut(request, " ")
		path, body, _ := strings.Cut(rest, " ")
		if got := g.send(method, path, g.root, body).Header().Get("X-Sluice-Warning"); got != "" {
			t.Errorf("%s warns %q, want nothing about another workspace", request, got)
		}
	}

	// decK renames the group by its ID, and then updates the plugin.
	g.wantStatus(200, g.root, "PUT /consumer_groups/"+group+` {"name":"blocked"}`, "GET /plugins/acl").wantBody(`["banned","blocked","label"]`)
	if got := g.wantStatus(200, g.root, fmt.Sprintf(acl, `"blocked","label"`)).warnings(); got != "" {
		t.Errorf("the end of a rename warns %q, want nothing", got)
	}

	g.wantStatus(200, g.root, `PATCH /plugins/acl?dry_run=1 {"config":{"deny":["label"]}}`).wantWarning(`consumer group "blocked", which lifts`)
	g.wantStatus(200, g.root, `PATCH /plugins/acl?dry_run=1 {"config":{"deny":["blocked"]}}`).wantWarning(`ACL group "label", which lifts`)
	if got := g.wantStatus(200, g.root, `PATCH /plugins/acl?dry_run=1 {"config":{"include_consumer_groups":false}}`).warnings(); got != "" {
		t.Errorf("the end of include_consumer_groups warns %q, want nothing, because deny still matches the group", got)
	}
	g.wantStatus(200, g.root, `PATCH /plugins/acl?dry_run=1 {"enabled":false}`).wantWarning(`"blocked"`)
	g.wantStatus(200, g.root, "PATCH /acls/"+member+` {"group":"other"}`).wantWarning(`leaves the ACL group "label"`)
	g.wantStatus(200, g.root, `POST /config?dry_run=1 {"_format_version":"3.0","consumer_groups":[{"name":"fresh"}],
		"plugins":[{"name":"acl","config":{"include_consumer_groups":true,"deny":["blocked"]}}]}`).wantWarning(`"blocked" is deleted`)
	g.wantStatus(204, g.root, "DELETE /consumer_groups/blocked").wantWarning(`"blocked" is deleted`)
}

func TestRenameThatADenialCannotFollow(t *testing.T) {
	g := newTenants(t, nil)
	const stop = `PUT /plugins/stop {"name":"request-termination","condition":%q}`
	g.wantStatus(200, g.root, `PUT /consumers/trial-bob {"custom_id":"1"}`, fmt.Sprintf(stop, `consumer.username == "trial-bob"`))
	g.wantStatus(400, g.root, `PATCH /consumers/trial-bob {"username":null}`).wantBody("would lift its denial")
	g.wantStatus(200, g.root, fmt.Sprintf(stop, `consumer.username.startsWith("trial-bob")`))
	g.wantStatus(400, g.root, `PATCH /consumers/trial-bob {"username":"bob"}`).wantBody("would lift its denial")
	g.wantStatus(200, g.root, fmt.Sprintf(stop, `consumer.username.startsWith("trial-")`), `PATCH /consumers/trial-bob {"username":"bob"}`).
		wantWarning("tests such names")
}

func TestDenialFollowsASwapOfNames(t *testing.T) {
	g := newTenants(t, nil)
	ids := []any{uuid.New().String(), uuid.New().String(), uuid.New().String()}
	load := func(first, second, denied string) string {
		return fmt.Sprintf(`POST /config {"_format_version":"3.0","consumer_groups":[{"id":%q,"name":%[4]q},{"id":%[2]q,"name":%[5]q}],
			"plugins":[{"id":%[3]q,"name":"acl","config":{"include_consumer_groups":true,"deny":[%[6]q]}}]}`, append(ids, first, second, denied)...)
	}
	before := g.wantStatus(201, g.root, load("a", "b", "a")).revision()
	g.wantStatus(400, g.root, load("b", "a", "a"))
	g.wantStatus(201, g.root, load("b", "a", "b"))
	g.wantStatus(200, g.root, "POST /history/"+before+"/restore", "GET /plugins").wantBody(`"deny":["a"]`)
}

func TestNegativeRuleSurvivesARename(t *testing.T) {
	g := newTenants(t, nil)
	g.wantStatus(200, g.root, `PUT /services/old {"host":"h"}`, `PUT /services/open {"host":"h"}`, `PUT /services/open/routes/old {"paths":["/a"]}`)
	g.wantStatus(201, g.root, `POST /rbac/users {"name":"old","user_token":"x"}`)
	rules := []string{allowAllRule}
	for _, endpoint := range []string{"/services/old", "/services/old/plugins", "/services/*/routes/old", "/rbac/users/old", "/workspaces/pay"} {
		rules = append(rules, `"endpoint":"`+endpoint+`","actions":"read","negative":true`)
	}
	user := g.createUser("u", rules...)
	workspace := g.wantStatus(200, g.root, "GET /workspaces/pay").id()
	g.wantStatus(200, g.root, `PATCH /services/old {"name":"new"}`, `PATCH /routes/old {"name":"new"}`, `PATCH /rbac/users/old {"name":"new"}`,
		"PUT /workspaces/"+workspace+` {"name":"new"}`)
	g.wantStatus(403, user, "GET /services/new", "GET /services/new/plugins", "GET /services/open/routes/new", "GET /rbac/users/new", "GET /workspaces/new")
	g.wantStatus(200, user, "GET /services/open")

	id := g.wantStatus(200, g.root, `PUT /services/old {"host":"h"}`).id()
	g.wantStatus(200, g.root, `POST /config?merge=1 {"_format_version":"3.0","services":[{"id":"`+id+`","name":"loaded","host":"h"}]}`)
	g.wantStatus(403, user, "GET /services/loaded")
}
