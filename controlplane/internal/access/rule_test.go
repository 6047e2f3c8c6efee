package access

import (
	"slices"
	"strings"
	"testing"
)

// allow returns a rule for some actions, or for all if none is given.
func allow(workspace, endpoint string, actions ...Action) Rule {
	if actions == nil {
		actions = Actions()
	}
	return Rule{Workspace: workspace, Endpoint: endpoint, Actions: actions}
}

func deny(workspace, endpoint string, actions ...Action) Rule {
	r := allow(workspace, endpoint, actions...)
	r.Negative = true
	return r
}

func tokenRules(role Role, workspace string) []Rule {
	return (&Token{Role: role, Workspace: workspace}).Principal().Rules
}

func TestAuthorize(t *testing.T) {
	const denied, confined, masked, allowed = "denied", "confined", "masked", "allowed"
	read := func(area Area, workspace, path string) Attributes {
		return Attributes{Action: Read, Area: area, Workspace: workspace, Path: strings.Split(path, "/")[1:], Aliases: Aliases{Names: []string{"alias"}}}
	}

	all := allow(Any, Any)
	service := read(Entities, "team", "/services/a")
	export := read(Configuration, "", "/config")
	export.Bulk = true
	load := export
	load.Action = Create
	dump := read(Entities, "team", "/dump")
	dump.Bulk = true

	for _, c := range []struct {
		name    string
		rules   []Rule
		request Attributes
		want    string
	}{
		{"no rule", nil, service, denied},
		{"every workspace", []Rule{all}, service, allowed},
		{"own workspace", []Rule{allow("team", Any)}, service, confined},
		{"another workspace", []Rule{allow("other", Any)}, service, denied},
		{"another action", []Rule{allow(Any, Any, Update)}, service, denied},
		{"shorter path", []Rule{allow(Any, "/services")}, service, denied},
		{"wildcard segment", []Rule{allow(Any, "/*/a")}, service, allowed},
		{"workspace in the endpoint", []Rule{allow("team", "/team/services/a")}, service, confined},
		{"denial wins a tie", []Rule{all, deny(Any, Any)}, service, denied},
		{"endpoint beats workspace", []Rule{deny("team", Any), allow(Any, "/services/*")}, service, allowed},
		{"workspace beats exact path", []Rule{deny(Any, "/services/a"), allow("team", "/services/*")}, service, confined},
		{"exact path beats wildcard", []Rule{deny(Any, "/services/*"), allow(Any, "/services/a")}, service, allowed},
		{"denial in this workspace", []Rule{all, deny("team", Any)}, service, denied},
		{"denial in another workspace", []Rule{all, deny("default", Any)}, service, confined},
		{"denial by alias", []Rule{all, deny(Any, "/services/alias")}, service, denied},
		{"denial of a user by alias", []Rule{all, deny(Any, "/rbac/users/alias")}, read(RBAC, "", "/rbac/users/a"), denied},
		{"permission by alias", []Rule{allow(Any, "/services/alias")}, service, denied},
		{"gateway by wildcard", []Rule{allow("default", Any)}, export, denied},
		{"gateway by name", []Rule{allow("default", "/config")}, export, confined},
		{"gateway from a workspace", []Rule{allow("team", "/config")}, export, denied},
		{"gateway by name, behind a prefix", []Rule{allow("default", "/debug")}, read(Operations, "team", "/debug"), denied},
		{"undeclared area by name", []Rule{allow("default", "/debug")}, read(0, "", "/debug"), denied},
		{"denial of the root", []Rule{all, deny(Any, "/")}, export, allowed},
		{"gateway behind a prefix", []Rule{all, deny("default", "/debug")}, read(Operations, "team", "/debug"), denied},
		{"export of hidden entities", []Rule{all, deny("team", "/consumers")}, export, denied},
		{"export by name", []Rule{allow(Any, "/config"), deny(Any, "/consumers")}, export, allowed},
		{"export without the audit log", []Rule{all, deny(Any, "/audit")}, export, allowed},
		{"export of protected entities", []Rule{all, deny(Any, "/consumers", Delete)}, export, allowed},
		{"load over protected entities", []Rule{all, deny(Any, "/consumers", Delete)}, load, denied},
		{"dump of entities hidden here", []Rule{all, deny("team", "/consumers")}, dump, denied},
		{"dump of entities hidden everywhere", []Rule{all, deny(Any, "/consumers")}, dump, denied},
		{"dump of entities hidden elsewhere", []Rule{all, deny("other", "/consumers")}, dump, confined},
		{"observer", tokenRules(Observer, ""), service, masked},
		{"observer and reader", append(tokenRules(Observer, ""), allow("team", Any)), service, confined},
		{"observer of unmaskable data", tokenRules(Observer, ""), Attributes{Action: Read, Area: Entities, Unmaskable: true}, denied},
	} {
		got := allowed
		switch g := (&Principal{Rules: c.rules}).Authorize(c.request); {
		case g == nil:
			got = denied
		case g.Masked:
			got = masked
		case g.Confined:
			got = confined
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestCallerManagesOnlyItsOwnPermissions(t *testing.T) {
	noConsumers := []Rule{allow(Any, Any), deny("team", "/consumers/*")}
	noDeletes := []Rule{allow(Any, Any), deny("team", "/consumers/*", Delete)}

	for _, c := range []struct {
		own   []Rule
		other Rule
		want  bool
	}{
		{[]Rule{allow("team", Any)}, allow("team", "/services"), true},
		{[]Rule{allow("team", Any)}, allow("other", "/services"), false},
		{[]Rule{allow("team", Any)}, allow(Any, "/services"), false},
		{[]Rule{allow("team", Any)}, deny("other", "/services"), false},
		{[]Rule{allow(Any, Any, Read)}, allow(Any, Any, Read, Update), false},
		{[]Rule{allow(Any, "/services/*")}, allow(Any, "/services/a"), true},
		{[]Rule{allow(Any, "/services/a")}, allow(Any, "/services/*"), false},
		{[]Rule{allow(Any, "/*")}, allow(Any, Any), false},
		{[]Rule{allow("default", Any)}, allow("default", "/config"), false},
		{[]Rule{allow("default", "/config")}, allow("default", "/config"), true},
		{builtins[0].rules("team"), allow("team", Any), true},
		{tokenRules(ReadOnly, ""), allow("default", "/audit", Read), false},
		{tokenRules(Editor, ""), tokenRules(Admin, "team")[0], true},
		{tokenRules(Editor, ""), builtins[1].rules("")[0], false}, // the role admin
		{tokenRules(Editor, ""), allow(Any, Any), false},
		{tokenRules(Observer, ""), tokenRules(Editor, "")[0], false},
		{tokenRules(ReadOnly, ""), tokenRules(Observer, "")[0], true},
		{noConsumers, allow("team", "/services"), true},
		{noConsumers, allow("default", "/debug/node/log-level"), true},
		{noConsumers, allow("default", "/debug"), true},
		{noConsumers, allow("other", "/debug/requests"), true},
		{noConsumers, allow("default", Any), true},
		{noDeletes, allow("team", "/consumers", Create), true},
		{noDeletes, allow("default", "/config", Read), true},
		{noDeletes, allow("other", "/rollouts", Create), true},
		{noConsumers, allow("other", "/consumers/a"), true},
		{noConsumers, allow("team", "/consumers/a"), false},
		{noConsumers, allow(Any, "/consumers/a"), false},
		{noConsumers, allow(Any, "/plugins"), false}, // its holder would not be confined to a workspace
		{noConsumers, allow(Any, "/status"), true},
		{noDeletes, allow(Any, "/plugins", Read), true},
		{noConsumers, allow("team", Any), false},
		{noConsumers, allow("default", "/config"), false},
		{noConsumers, allow("other", "/config"), false},
		{noConsumers, allow("other", "/history"), false},
		{noConsumers, allow("other", "/rollouts"), false},
		{noConsumers, allow("default", "/history"), false},
		{noConsumers, allow("default", "/rollouts"), false},
	} {
		if got := (&Principal{Rules: c.own}).holdsPermissions([]Rule{c.other}); got != c.want {
			t.Errorf("%v holds %v = %t, want %t", c.own, c.other, got, c.want)
		}
	}
}

func TestMayBatch(t *testing.T) {
	for _, c := range []struct {
		rules []Rule
		want  bool
	}{
		{[]Rule{allow("team", "/services", Create)}, true},
		{[]Rule{allow(Any, "/services"), deny(Any, Any)}, true},
		{[]Rule{allow(Any, Any), deny(Any, "/routes")}, true},
		{[]Rule{allow(Any, Any), deny("team", "/batch")}, false},
		{[]Rule{allow("team", Any, Read)}, false},
		{[]Rule{allow("other", Any)}, false},
		{[]Rule{deny("team", "/services")}, false},
	} {
		request := Attributes{Action: Create, Area: Entities, Workspace: "team", Path: []string{"batch"}}
		if got := (&Principal{Rules: c.rules}).MayBatch(request); got != c.want {
			t.Errorf("MayBatch with %v = %t, want %t", c.rules, got, c.want)
		}
	}
}

func TestDeniedBatchNeedsNoWorkspacePrefix(t *testing.T) {
	p := &Principal{Rules: []Rule{allow(Any, Any), deny("default", "/batch")}}
	if p.MayBatch(Attributes{Action: Create, Area: Information, Path: []string{"batch"}}) {
		t.Error("MayBatch = true, want false")
	}
}

func TestNobodyGrantsARequestThatTheyAreDenied(t *testing.T) {
	paths := []string{"/consumers/a", "/config", "/history/1", "/rollouts", "/debug/requests", "/debug/requests/1"}
	var rules []Rule
	var requests []Attributes
	for _, action := range []Action{Read, Create, Delete} {
		for _, endpoint := range append([]string{Any, "/*", "/*/*", "/debug/*"}, paths...) {
			for _, workspace := range []string{Any, "default", "team"} {
				rules = append(rules, allow(workspace, endpoint, action))
			}
		}

		for _, path := range paths {
			segments := strings.Split(path, "/")[1:]
			bulk := segments[0] != "consumers"
			for _, workspace := range []string{"default", "team"} {
				requests = append(requests, Attributes{Action: action, Area: Entities, Workspace: workspace, Path: segments, Bulk: bulk})
				if bulk {
					requests = append(requests, Attributes{Action: action, Area: Configuration, Workspace: workspace, Path: segments, Bulk: true})
				}
			}
		}
	}

	for _, denial := range rules {
		denial.Negative = true
		caller := &Principal{Rules: []Rule{allow(Any, Any), denial}}
		denied := slices.DeleteFunc(slices.Clone(requests), caller.Allows)
		for _, rule := range rules {
			grantee := &Principal{Rules: []Rule{rule}}
			if !caller.holdsPermissions(grantee.Rules) {
				continue
			}
			if i := slices.IndexFunc(denied, grantee.Allows); i >= 0 {
				t.Fatalf("a caller with %v may grant %v, want a refusal: it allows %+v", denial, rule, denied[i])
			}
		}
	}
}
