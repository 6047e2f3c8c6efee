package apispec

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

// randomArgument returns a value, and a schema with its types.
func randomArgument(r *rand.Rand, depth int) (value any, schema object) {
	switch kind := r.IntN(3); {
	case depth > 0 && kind == 0:
		members := object{}
		properties := object{}
		for range 1 + r.IntN(2) {
			name := pick(r, "a", "b", "c", "d", "e f", "g=h", "i]")
			members[name], properties[name] = randomArgument(r, depth-1)
		}
		return members, object{"type": "object", "properties": properties}
	case depth > 0 && kind == 1:
		items := make([]any, 1+r.IntN(2))
		schemas := make([]any, len(items))
		for i := range items {
			items[i], schemas[i] = randomArgument(r, depth-1)
		}
		return items, object{"type": "array", "prefixItems": schemas}
	case r.IntN(2) == 0:
		return pick[any](r, 1, -2.5, true), object{"type": []any{"number", "boolean"}}
	}
	return pick(r, "x", "y", "", "1", "a,b", "a b", " a", "a|b", "a=b&c", "a+b", "%41", "é", `"a"`), object{"type": "string"}
}

// A tool sends a parameter so that oas-validation reads the same value back, or it refuses the call.
func TestToolsSendWhatValidationReads(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(3, 4))

	for _, place := range []string{
		"path simple", "header simple", "cookie form", "cookie cookie", "query form", "query spaceDelimited", "query pipeDelimited", "query deepObject",
	} {
		in, style, _ := strings.Cut(place, " ")
		const calls = 45
		sent := 0
		for range calls {
			value, schema := randomArgument(r, r.IntN(4))
			if place == "cookie form" && strings.Contains(embed(value, ""), "%") {
				continue // a cookie is sent as given, so its escapes are the caller's
			}
			if _, isList := value.([]any); isList && style == "deepObject" {
				continue // that style is defined only for objects
			}
			schema["const"] = value // so that validation compares what it has read
			parameter := object{"name": "p", "in": in, "style": style, "explode": r.IntN(2) == 0, "required": true, "schema": schema}
			request, refusal := callTool(t, parameter, value)

			_, isObject := value.(object)
			isExpressible := style == "deepObject" && isObject && !strings.Contains(embed(value, ""), "i]")
			if request != nil {
				sent++
			} else if isExpressible {
				t.Errorf("%s: got %s, want a request", embed(parameter, ""), refusal)
			}
		}

		if sent < calls/3 {
			t.Errorf("%s: %d of %d calls were sent, want at least a third", place, sent, calls)
		}
	}
}

// callTool imports an operation with one parameter and calls its tool. It checks that oas-validation admits the
// request, which is nil if the tool refuses.
func callTool(t *testing.T, parameter object, value any) (request *pdktest.Request, response string) {
	t.Helper()
	path := "/a"
	if parameter["in"] == "path" {
		path = "/{p}"
	}
	document := fmt.Sprintf(`{"openapi":"3.2.0","paths":{%q:{"query":{"operationId":"find","parameters":[%s]}}}}`, path, embed(parameter, ""))
	config, _ := imported(t, document, Options{Validate: true, MCP: true})

	o := optionsOf(config.Get("routes.0.plugins.0"))
	o.Route = &entity.Route{ID: "r", Name: "api", Paths: []string{"/api-mcp"}}
	o.OwnRoutes = http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) {
		request = &pdktest.Request{Method: q.Method, Path: q.URL.RequestURI()}
		for name := range q.Header {
			request.Header = append(request.Header, [2]string{name, strings.TrimSpace(q.Header.Get(name))})
		}
	})
	arguments := fmt.Sprintf(`{"%s_p":%s}`, parameter["in"], embed(value, ""))
	result := pdktest.Build(t, o).Do(pdktest.Request{
		Method: "POST",
		Header: [][2]string{{"Content-Type", "application/json"}, {"Accept", "application/json, text/event-stream"}},
		Body:   `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"find","arguments":` + arguments + `}}`,
	})

	if request != nil && !pdktest.Build(t, optionsOf(config.Get("services.0.plugins.0"))).Do(*request).Called {
		t.Errorf("%s: oas-validation does not read the value from %+v", embed(parameter, ""), *request)
	}
	return request, result.Body
}
