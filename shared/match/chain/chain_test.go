package chain_test

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

var (
	place  = chain.Place{Route: "r", Service: "s", Traffic: chain.Requests}
	custom = map[string]*pdk.Plugin{
		"early":      {Name: "early", Priority: 1500},
		"late":       {Name: "late", Priority: 10},
		"late-limit": {Name: "late-limit", Priority: 10, Role: pdk.RolePolicy, OnlyRefuses: true},
		"late-login": {Name: "late-login", Priority: 500, Role: pdk.RoleAuthentication},
	}
)

// describe returns the config of "NAME" or "NAME MEMBERS", which are those of the entity in JSON. Its value is its ID, or else its name.
func describe(t *testing.T, text string) *chain.Config[string] {
	t.Helper()
	name, members, _ := strings.Cut(text, " ")
	e := &entity.Plugin{ID: name}
	if err := json.Unmarshal([]byte("{"+members+"}"), e); err != nil {
		t.Fatal(err)
	}

	p := custom[name]
	if p == nil {
		p = plugins.Bundled().ByName(name)
	}
	return chain.Describe(e.ID, p, e)
}

func listed(c chain.Chain[string]) (ids []string) {
	for _, s := range c.Listed() {
		if s.Base != nil {
			ids = append(ids, s.Base.Value)
		}
	}
	return ids
}

func TestResolve(t *testing.T) {
	const forConsumer = `"consumer":{"id":"c"}`
	for _, c := range []struct {
		name    string
		configs []string
		want    string
	}{
		{"priorities", []string{"acl", "late", "key-auth", "cors", "early"}, "cors early key-auth acl late"},
		{"address rules", []string{"key-auth", "geo-restriction", "ip-restriction", "cors", "early"}, "cors early ip-restriction geo-restriction key-auth"},
		{"an address rule without a login", []string{"ip-restriction", "request-validator", "acl"}, "request-validator ip-restriction acl"},
		{"a consumer's address rule", []string{"key-auth", "ip-restriction", "ip-restriction " + forConsumer}, "key-auth ip-restriction"},
		{"an address rule of another route's consumer", []string{"key-auth", "ip-restriction", `ip-restriction "route":{"id":"x"},` + forConsumer}, "ip-restriction key-auth"},
		{"an empty ordering", []string{"key-auth", `ip-restriction "ordering":{"before":{"access":[]}}`}, "ip-restriction key-auth"},
		{"a login before all", []string{`key-auth "ordering":{"before":{"access":["*"]}}`, "ip-restriction"}, "key-auth ip-restriction"},
		{"a termination", []string{"key-auth", "acl", "opa", "rate-limiting", "request-termination"}, "key-auth acl request-termination opa rate-limiting"},
		{"a late login", []string{"late-login", "late-limit", "request-termination"}, "late-login request-termination late-limit"},
		{"a custom plugin that may respond", []string{"rate-limiting", "late", "request-termination"}, "rate-limiting late request-termination"},
		{"a trigger", []string{"rate-limiting", "late", `request-termination "config":{"trigger":"a"}`}, "rate-limiting late request-termination"},
		{
			"a call to a model",
			[]string{"ai-request-transformer", "ai-prompt-guard", "standard-webhooks", "rate-limiting", `request-termination "condition":"true"`},
			"rate-limiting standard-webhooks request-termination ai-request-transformer ai-prompt-guard",
		},
		{
			"responders",
			[]string{"mocking", "post-function", "aws-lambda", "redirect", `request-termination "tags":["sluice-placeholder"]`},
			"post-function redirect aws-lambda mocking request-termination",
		},
		{"an ordered responder", []string{"key-auth", `aws-lambda "ordering":{"before":{"access":["key-auth"]}}`}, "aws-lambda key-auth"},
		{"the most specific", []string{"acl", `acl "id":"route","route":{"id":"r"}`, `acl "id":"service","service":{"id":"s"}`}, "route"},
		{"other traffic", []string{"acl", `acl "id":"ws","route":{"id":"r"},"protocols":["ws"]`, `ip-restriction "protocols":["tcp"]`}, "acl"},
		{"log-only beside", []string{"acl", `acl "id":"trial","route":{"id":"r"},"log_only":true`}, "trial acl"},
		{"log-only replaced", []string{`acl "route":{"id":"r"}`, `acl "id":"trial","log_only":true`}, "acl"},
	} {
		var configs []*chain.Config[string]
		for _, text := range c.configs {
			configs = append(configs, describe(t, text))
		}
		if got := strings.Join(listed(chain.Resolve(place, configs)), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// Whatever the stages move, each plugin is listed once and each ordering is obeyed.
func TestOrderingsAreObeyed(t *testing.T) {
	names := strings.Fields(`cors early key-auth ip-restriction acl rate-limiting redirect ai-request-transformer standard-webhooks
		aws-lambda late-login late request-termination mocking post-function`)
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		used := names[:2+random.IntN(8)]

		var configs []*chain.Config[string]
		var pairs [][2]string
		for i, name := range used {
			members := ""
			if other := random.IntN(3 * len(used)); other < i {
				members = `"ordering":{"after":{"access":["` + used[other] + `"]}}`
				pairs = append(pairs, [2]string{used[other], name})
			} else if i < other && other < len(used) {
				members = `"ordering":{"before":{"access":["` + used[other] + `"]}}`
				pairs = append(pairs, [2]string{name, used[other]})
			}
			configs = append(configs, describe(t, name+" "+members))
			if random.IntN(3) == 0 {
				configs = append(configs, describe(t, name+` "consumer":{"id":"c"}`))
			}
		}

		got := listed(chain.Resolve(place, configs))
		if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(used))) {
			t.Fatalf("seed %d: got %v, want each of %v once", seed, got, used)
		}
		for _, pair := range pairs {
			if slices.Index(got, pair[0]) > slices.Index(got, pair[1]) {
				t.Fatalf("seed %d: got %v, want %s before %s", seed, got, pair[0], pair[1])
			}
		}
	}
}
