package apispec

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/oasvalidation"
)

type importedService struct {
	Name, Host string
	Routes     []struct{ Name string }
	Plugins    []struct{ Config *json.RawMessage }
}

func importServices(t *testing.T, document string, o Options) []importedService {
	t.Helper()
	var config struct{ Services []importedService }
	text := convert(document, o)
	if err := json.NewDecoder(strings.NewReader(text)).Decode(&config); err != nil {
		t.Fatal(text)
	}
	return config.Services
}

func TestSharedServices(t *testing.T) {
	t.Parallel()
	const document = `openapi: 3.0.3
servers: [{url: "http://main.test"}]
paths:
  /a: {get: {}, servers: [{url: "http://{h}.test", description: Main, variables: {h: {default: main}}}]}
  /b: {get: {}, servers: &other [{url: "http://other.test"}], put: {servers: [{url: "http://main.test"}]}}
  /c: {get: {servers: *other}}
  /d: {get: {servers: *other}, x-kong-plugin-key-auth: {}}
  /e: {get: {}, servers: *other, x-kong-service-defaults: {retries: 1}}
`
	const want = "[{api main.test [{api_a_get} {api_b_put}] []} {api_b other.test [{api_b_get} {api_c_get}] []} " +
		"{api_d_get other.test [{api_d_get}] [{<nil>}]} {api_e other.test [{api_e_get}] []}]"
	if got := fmt.Sprint(importServices(t, document, Options{})); got != want {
		t.Errorf("services = %s\nwant %s", got, want)
	}
}

// generateAPI returns a document whose path /N requires the property pN, through a random kind of reference.
// In kinds, @ stands for N.
func generateAPI(random *rand.Rand, paths, servers int, kinds []string) string {
	var items, schemas, holders strings.Builder
	for i := range paths {
		schema := strings.ReplaceAll(kinds[random.IntN(len(kinds))], "@", fmt.Sprint(i))
		fmt.Fprintf(&items, "  /%d: {servers: [{url: 'http://s%d.test'}], put: {requestBody: {content: {application/json: {schema: %s}}}}}\n",
			i, i%servers, schema)
		fmt.Fprintf(&schemas, "    S%d: {$anchor: a%[1]d, allOf: [{required: [p%[1]d]}], description: %s}\n", i, strings.Repeat("x", 2000))
		fmt.Fprintf(&holders, "  /{h}/%d: {x-schema: {$ref: '#/components/schemas/S%[1]d/allOf/0'}}\n", i)
	}
	return "openapi: 3.1.0\npaths:\n" + items.String() + holders.String() + "components:\n  schemas:\n    Any: {}\n" + schemas.String()
}

var pointerKinds = []string{
	"{$ref: '#/components/schemas/S@'}",
	"{$ref: '#/components/schemas/S@/allOf/0'}",
	"{$ref: '#/paths/~1%7Bh%7D~1@/x-schema'}",
	"{oneOf: [$ref: '#/components/schemas/Any'], discriminator: {propertyName: kind, mapping: {s: S@}}}",
	"{oneOf: [$ref: '#/components/schemas/Any'], discriminator: {propertyName: kind, mapping: {s: '#/components/schemas/S@'}}}",
}

func TestOutputDoesNotMultiplyWithServers(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{1, 7, 60} {
		document := generateAPI(rand.New(rand.NewPCG(1, 1)), 60, servers, pointerKinds)
		if got := len(importServices(t, document, Options{})); got != servers {
			t.Errorf("%d servers became %d services", servers, got)
		}
		for _, o := range []Options{{Validate: true}, {Mock: true}} {
			if got := len(convert(document, o)); got < len(document) || got > 2*len(document) {
				t.Errorf("%d servers, %+v: %d bytes became %d, want one to two times as many", servers, o, len(document), got)
			}
		}
	}
}

func TestEachServiceValidatesItsRoutes(t *testing.T) {
	t.Parallel()
	const servers = 30
	document := generateAPI(rand.New(rand.NewPCG(2, 2)), 40, servers, append([]string{"{$ref: '#a@'}"}, pointerKinds...))
	for _, service := range importServices(t, document, Options{Validate: true}) {
		plugin := pdktest.Build(t, pdktest.Options{Plugin: oasvalidation.Plugin, Config: string(*service.Plugins[0].Config)})
		for _, route := range service.Routes {
			var n int
			if _, err := fmt.Sscanf(strings.ReplaceAll(route.Name, "_", " "), "api %d put", &n); err != nil {
				t.Fatal(err)
			}
			if want := fmt.Sprintf("s%d.test", n%servers); service.Host != want {
				t.Errorf("%s goes to %s, want %s", route.Name, service.Host, want)
			}
			for body, want := range map[string]int{`{"kind":"s"}`: 400, fmt.Sprintf(`{"kind":"s","p%d":1}`, n): 200} {
				r := plugin.Do(pdktest.Request{Method: "PUT", Path: fmt.Sprint("/", n), Body: body, Header: [][2]string{{"Content-Type", "application/json"}}})
				if r.Status != want {
					t.Errorf("PUT /%d %s = %d, want %d", n, body, r.Status, want)
				}
			}
		}
	}
}
