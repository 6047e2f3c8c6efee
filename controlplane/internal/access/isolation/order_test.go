package isolation

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

// risksOf returns the risks in a workspace with one route, r, and plugins with the given members.
func risksOf(t *testing.T, configs ...string) []risk {
	t.Helper()
	w := &Workspace{
		kinds:   entity.NewKinds(entity.Options{Plugins: plugins.Bundled().Schema, PartialSlots: plugins.Bundled().PartialSlots()}),
		bundled: plugins.Bundled().Set,
		members: map[string]map[string]*member{kindPlugins: {}, kindRoutes: {"r": {entityKey: entityKey{kindRoutes, "r"}}}},
	}
	for i, config := range configs {
		if err := w.put(entityKey{kindPlugins, strconv.Itoa(i)}, []byte("{"+config+"}")); err != nil {
			t.Fatal(err)
		}
	}
	return slices.Collect(maps.Keys(w.risks()))
}

const (
	operatorDenial    = `"name":"request-termination","config":{"status_code":403,"message":"{vault://env/why}"}`
	operatorCheck     = `"name":"post-function","config":{"access":["kong.response.exit(403)"]}`
	operatorSecret    = `"name":"post-function","config":{"access":["kong.service.request.set_header('K', os.getenv('K'))"]}`
	operatorToken     = `"name":"upstream-oauth","config":{"oauth":{"client_secret":"{vault://env/k}"}}`
	operatorLambda    = `"name":"aws-lambda","config":{"aws_key":"k","aws_secret":"{vault://env/k}"}`
	operatorLog       = `"name":"http-log","config":{"http_endpoint":"{vault://env/url}"}`
	operatorSignature = `"name":"standard-webhooks","config":{"secret_v1":"{vault://env/k}"}`
	tenantCall        = `"name":"ai-request-transformer"`
	tenantLambda      = `"name":"aws-lambda","config":{"aws_key":"k","aws_secret":"s","aws_region":"eu-west-1","function_name":"f"}`
)

func TestRisksFollowTheOrderOfTheChain(t *testing.T) {
	t.Parallel()
	before := func(name string) string { return `,"ordering":{"before":{"access":["` + name + `"]}}` }
	beforeLog := before("file-log")
	const afterLambda = `"name":"prometheus","ordering":{"after":{"access":["aws-lambda"]}}`

	for _, c := range []struct {
		name    string
		configs []string
		want    string
	}{
		{"a function reads what post-function adds", []string{operatorSecret, tenantLambda}, reveals},
		{"so does a mock", []string{operatorSecret, `"name":"mocking"`}, reveals},
		{"so does a page", []string{operatorSecret, `"name":"request-termination","config":{"status_code":200,"echo":true}`}, reveals},
		{"so does a redirect", []string{operatorSecret, `"name":"redirect"`}, reveals},
		{"a refusal responds before post-function", []string{operatorSecret, `"name":"request-termination","config":{"status_code":403,"echo":true}`}, ""},
		{"a transformer runs before post-function", []string{operatorSecret, `"name":"request-transformer"`}, ""},
		{"a redirect skips what prepares the upstream call", []string{operatorToken, `"name":"redirect"`}, ""},

		{"a function waits for a check", []string{operatorCheck, tenantLambda}, ""},
		{"unless it has an ordering", []string{operatorCheck, tenantLambda + beforeLog}, precedes},
		{"or another ordering names it", []string{operatorCheck, tenantLambda, afterLambda}, precedes},
		{"a refusal has moved up further", []string{operatorDenial, tenantLambda, afterLambda}, ""},
		{"unless an ordering holds it back", []string{operatorDenial, tenantLambda + before("request-termination")}, precedes},
		{"a redirect with an ordering", []string{operatorCheck, `"name":"redirect"` + beforeLog}, precedes},
		{"a mock before a function", []string{operatorLambda, `"name":"mocking","ordering":{"before":{"access":["post-function"]}}`}, precedes},
		{"a transformer with an ordering responds to nothing", []string{operatorCheck, `"name":"request-transformer"` + beforeLog}, ""},
		{"an ordering that only delays a function", []string{operatorCheck, tenantLambda + `,"ordering":{"after":{"access":["key-auth"]}}`}, ""},

		{"through an operator's ordering", []string{operatorToken, operatorLog + before("cors"), `"name":"proxy-cache"` + before("http-log")}, precedes},
		{"behind an operator's ordering", []string{operatorDenial + before("*"), `"name":"request-transformer"` + before("acl")}, ""},
		{"a cycle undoes that", []string{operatorDenial + before("acl"), `"name":"acl"` + before("request-termination"), `"name":"request-transformer"`}, precedes},
		{"a check that is held back behind a call", []string{operatorSignature, tenantCall, `"name":"cors"` + before("standard-webhooks")}, precedes},
		{"without such a call", []string{operatorSignature, `"name":"request-transformer"`, `"name":"cors"` + before("standard-webhooks")}, ""},
		{"a consumer's ordering has no effect", []string{operatorCheck, tenantLambda + beforeLog + `,"consumer":{"id":"c"}`}, ""},
		{"nor has that of a stream", []string{operatorCheck, tenantLambda + beforeLog + `,"protocols":["tcp"]`}, ""},
		{"before a custom plugin", []string{operatorDenial + before("*"), `"name":"request-transformer"` + before("own")}, precedes},
	} {
		var effects []string
		for _, r := range risksOf(t, c.configs...) {
			effects = append(effects, r.effect)
		}
		if got := strings.Join(effects, ", "); got != c.want {
			t.Errorf("%s: got the risks %q, want %q", c.name, got, c.want)
		}
	}
}

// An override that was stored before the operator's plugin may stay, but must keep refusing.
func TestTurningAnOverrideIntoAPlaceholderIsANewRisk(t *testing.T) {
	t.Parallel()
	const override = `"name":"request-termination","route":{"id":"r"}`
	accepted := risksOf(t, operatorDenial, override)

	for _, edit := range []string{`,"tags":["` + entity.PlaceholderTag + `"]`, `,"config":{"message":"no existing backendRef provided"}`} {
		got := risksOf(t, operatorDenial, override+edit)
		if len(got) != 1 || len(accepted) != 1 || got[0].state == accepted[0].state {
			t.Errorf("%s: got the risks %v, want one that differs from %v", edit, got, accepted)
		}
	}
}
