package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
)

// checkedClient validates its requests and their responses against the Admin API's OpenAPI document.
type checkedClient struct {
	t        *testing.T
	base     string
	document *openapi3.T
}

func newCheckedClient(t *testing.T, base string) *checkedClient {
	t.Helper()
	openapi3filter.RegisterBodyDecoder("text/html", openapi3filter.PlainBodyDecoder)
	document, err := openapi3.NewLoader().LoadFromData((&client{t: t, base: base}).get("/openapi.json").body)
	if err != nil {
		t.Fatal(err)
	}
	if err := document.Validate(t.Context()); err != nil {
		t.Errorf("the document is invalid: %.600v", err)
	}
	return &checkedClient{t: t, base: base, document: document}
}

func (c *checkedClient) do(method, path, body string, want int) []byte {
	c.t.Helper()
	status, got := c.call(method, path, body)
	if status != want {
		c.t.Fatalf("%s %s: %d %s, want %d", method, path, status, got, want)
	}
	return got
}

// call validates the response, and the request if it succeeded.
func (c *checkedClient) call(method, path, body string) (int, []byte) {
	c.t.Helper()
	request, err := http.NewRequestWithContext(c.t.Context(), method, c.base+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}

	response, err := httpClient.Do(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	got, err := io.ReadAll(response.Body)
	if err != nil {
		c.t.Fatal(err)
	}

	if response.StatusCode == http.StatusMethodNotAllowed {
		return response.StatusCode, got
	}

	request.Body, _ = request.GetBody()
	in := c.route(request)
	if response.StatusCode < 300 {
		if err := openapi3filter.ValidateRequest(c.t.Context(), in); err != nil {
			c.t.Errorf("request %s %s %s: %.600v", method, path, body, err)
		}
	}

	out := &openapi3filter.ResponseValidationInput{RequestValidationInput: in, Status: response.StatusCode, Header: response.Header, Options: in.Options}
	if err := openapi3filter.ValidateResponse(c.t.Context(), out.SetBodyBytes(got)); err != nil {
		c.t.Errorf("response %d to %s %s: %.200s: %.600v", response.StatusCode, method, path, got, err)
	}
	return response.StatusCode, got
}

// route finds the operation with the fewest path parameters that matches a request.
func (c *checkedClient) route(r *http.Request) *openapi3filter.RequestValidationInput {
	c.t.Helper()
	segments := strings.Split(r.URL.Path, "/")
	for _, template := range c.document.Paths.InMatchingOrder() {
		item, parts, params := c.document.Paths.Value(template), strings.Split(template, "/"), map[string]string{}
		for i := range min(len(parts), len(segments)) {
			if strings.HasPrefix(parts[i], "{") {
				params[strings.Trim(parts[i], "{}")], parts[i] = segments[i], segments[i]
			}
		}
		if operation := item.GetOperation(r.Method); operation != nil && strings.Join(parts, "/") == r.URL.Path {
			return &openapi3filter.RequestValidationInput{
				Request: r, PathParams: params,
				Route: &routers.Route{Spec: c.document, Path: template, PathItem: item, Method: r.Method, Operation: operation},
				Options: &openapi3filter.Options{
					IncludeResponseStatus: true,
					SkipSettingDefaults:   true,
					AuthenticationFunc:    openapi3filter.NoopAuthenticationFunc,
				},
			}
		}
	}
	c.t.Fatalf("%s %s is not in the document", r.Method, r.URL.Path)
	return nil
}

// TestOpenAPI validates the Admin API's OpenAPI document, then checks requests and responses against
// it.
func TestOpenAPI(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, 0)
	c := newCheckedClient(t, cluster.base)

	var endpoints struct{ Data []string }
	if err := json.Unmarshal(c.do("GET", "/endpoints", "", 200), &endpoints); err != nil {
		t.Fatal(err)
	}

	var document struct {
		OpenAPI string
		Paths   map[string]map[string]any
	}
	if err := json.Unmarshal(cluster.get("/openapi.json").body, &document); err != nil {
		t.Fatal(err)
	}
	if document.OpenAPI != "3.1.0" || len(document.Paths) != len(endpoints.Data) {
		t.Errorf("OpenAPI %s with %d paths of %d", document.OpenAPI, len(document.Paths), len(endpoints.Data))
	}

	c.do("POST", "/services", `{"name":"s","url":"http://h:80/p","tags":["t"]}`, 201)
	c.do("POST", "/services/s/routes", `{"name":"r","paths":["/a"],"headers":{"x":["1"]}}`, 201)
	c.do("PATCH", "/services/s", `{"retries":3,"path":null}`, 200)
	c.do("PUT", "/services/s2", `{"host":"h"}`, 200)
	c.do("GET", "/services?size=1&tags=t&name_contains=s", "", 200)
	c.do("GET", "/routes/r/service", "", 200)
	c.do("GET", "/services/nope", "", 404)
	c.do("POST", "/services", `{"name":"s","host":"h"}`, 409)
	c.do("POST", "/services", `{"name":5}`, 400)

	c.do("POST", "/consumers", `{"username":"u","custom_id":"1"}`, 201)
	c.do("POST", "/consumers/u/key-auth", `{"key":"k","ttl":100}`, 201)
	c.do("POST", "/consumers/u/jwt", `{}`, 201)
	c.do("POST", "/consumers/u/acls", `{"group":"g"}`, 201)
	c.do("GET", "/consumers/u/key-auth", "", 200)

	c.do("POST", "/upstreams", `{"name":"up","healthchecks":{"active":{"http_path":"/h"}}}`, 201)
	c.do("POST", "/upstreams/up/targets", `{"target":"1.2.3.4:80"}`, 201)
	c.do("GET", "/upstreams/up/health", "", 200)

	c.do("POST", "/plugins", `{"name":"rate-limiting","config":{"minute":5,"redis_host":"h"}}`, 201)
	c.do("POST", "/services/s/plugins", `{"name":"key-auth"}`, 201)
	c.do("POST", "/routes/r/plugins", `{"name":"request-transformer","config":{"add":{"headers":["a:b"]}}}`, 201)
	c.do("POST", "/cloned-plugins", `{"name":"second-key","ref":"key-auth"}`, 201)
	c.do("POST", "/custom-plugins", `{"name":"uploaded","schema":"return {fields = {}}","handler":"return {PRIORITY = 1}"}`, 201)
	c.do("POST", "/plugins", `{"name":"second-key","config":{"key_names":["k"]}}`, 201)
	c.do("GET", "/plugins", "", 200)

	c.do("POST", "/vaults", `{"name":"env","prefix":"my-env","config":{"prefix":"X_"}}`, 201)
	c.do("GET", "/vaults/my-env", "", 200)
	c.do("POST", "/key-sets", `{"name":"ks"}`, 201)
	c.do("POST", "/keys", `{"kid":"a","set":{"name":"ks"},"jwk":"{\"kty\":\"OKP\",\"kid\":\"a\",\"crv\":\"Ed25519\",\"x\":\"eHg\"}"}`, 201)

	c.do("GET", "/", "", 200)
	c.do("GET", "/status", "", 200)
	c.do("GET", "/tags", "", 200)
	c.do("GET", "/schemas/plugins/key-auth", "", 200)
	c.do("POST", "/schemas/services/validate", `{"host":"h"}`, 200)
	c.do("DELETE", "/services/s/routes/r", "", 204)
	c.do("GET", "/clustering/data-planes", "", 200)

	c.do("POST", "/consumer_groups", `{"name":"gold"}`, 201)
	c.do("POST", "/consumer_groups/gold/consumers", `{"consumer":"u"}`, 201)
	c.do("POST", "/consumer_groups/gold/consumers", `{}`, 400)
	c.do("GET", "/consumer_groups/gold", "", 200)
	c.do("GET", "/consumer_groups/gold?list_consumers=false", "", 200)
	c.do("GET", "/consumer_groups", "", 200)
	c.do("GET", "/consumer_groups/gold/consumers?size=1", "", 200)
	c.do("GET", "/consumer_groups/gold/consumers/u", "", 200)
	c.do("GET", "/consumers/u/consumer_groups", "", 200)
	c.do("GET", "/consumers/u/consumer_groups/gold", "", 200)
	c.do("DELETE", "/consumers/u/consumer_groups/gold", "", 204)
	c.do("POST", "/consumers/u/consumer_groups", `{"group":"gold"}`, 201)
	c.do("DELETE", "/consumers/u/consumer_groups", "", 204)

	c.do("POST", "/workspaces", `{"name":"team"}`, 201)
	c.do("DELETE", "/workspaces/team?cascade=true", "", 204)

	c.getAllPaths(endpoints.Data)
}

// getAllPaths sends a GET to every path, using the entities created earlier, and validates the responses.
func (c *checkedClient) getAllPaths(paths []string) {
	c.t.Helper()
	names := map[string]string{
		"services": "s", "consumers": "u", "upstreams": "up", "targets": "1.2.3.4:80", "vaults": "my-env", "key_sets": "ks", "consumer_groups": "gold",
		"workspaces": "default", "tags": "t", "name": "key-auth", "keyauth_credentials": "k", "routes": "none",
	}
	requests := 0
	for _, path := range paths {
		if len(c.document.Paths.Value(path).Operations()) == 0 {
			continue // this endpoint is listed but disabled, as in Kong
		}
		parts := strings.Split(path, "/")
		for i, part := range parts {
			if kind, ok := strings.CutPrefix(part, "{"); ok {
				parts[i] = "00000000-0000-4000-8000-000000000009"
				if name := names[strings.TrimSuffix(kind, "}")]; name != "" {
					parts[i] = name
				}
			}
		}
		if status, _ := c.call("GET", strings.Join(parts, "/"), ""); status == http.StatusOK {
			requests++
		}
	}
	if requests < 60 {
		c.t.Errorf("only %d paths could be read", requests)
	}
}

// failureLog is a test whose errors and cleanups its caller handles.
type failureLog struct {
	testing.TB
	errors  []string
	cleanup func()
}

func (l *failureLog) Errorf(format string, args ...any) {
	l.errors = append(l.errors, fmt.Sprintf(format, args...))
}

func (l *failureLog) Cleanup(fn func()) { l.cleanup = fn }

func TestHarnessChecksAdminResponses(t *testing.T) {
	t.Parallel()
	address := serveUntilCleanup(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"data":[5]}`)
	})
	failures := func() []string {
		log := &failureLog{TB: t}
		newAdminClient(log, address).get("/endpoints")
		log.cleanup()
		return log.errors
	}

	testsWithOtherBuilds.Delete(t.Name()) // for -count
	if got := failures(); len(got) != 1 || !strings.Contains(got[0], "body.data[0]") {
		t.Errorf("failures = %q, want one about body.data[0]", got)
	}

	binaryPath(t, "an-earlier-release", "sluice-controlplane")
	if got := failures(); got != nil {
		t.Errorf("failures with another build = %q, want none", got)
	}
}
