package graphql

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	serviceID  = "00000000-0000-4000-8000-000000000001"
	testSchema = `{"data":{"__schema":{"queryType":{"name":"Root"},"types":[
		{"name":"Root","fields":[{"name":"users","type":{"ofType":{"name":"User"}}},{"name":"node","type":{"name":"Node"}}]},
		{"name":"Node","possibleTypes":[{"name":"User"}],"fields":[{"name":"photo"},{"name":"friends","type":{"name":"User"}}]},
		{"name":"User","fields":[{"name":"id"},{"name":"photo"},{"name":"friends","type":{"name":"User"},"args":[{"name":"first","defaultValue":"7"}]}]}]}}}`
)

// service responds to introspection, or hangs if it has no response.
type service struct {
	pdk.Host
	Meter
	view     pdk.View
	response string
	calls    int

	background []func(context.Context, *pdk.Exchange)
}

func (s *service) PostToService(ctx context.Context, _ *pdk.Header, query []byte, _ int64) ([]byte, error) {
	if strings.Contains(string(query), allArguments) { // like an older server
		return []byte(`{"errors":[]}`), nil
	}
	s.calls++
	if s.response == "" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return []byte(s.response), nil
}

func (s *service) InBackground(work func(context.Context, *pdk.Exchange)) {
	s.background = append(s.background, work)
}

// finish runs the background work.
func (s *service) finish(ctx context.Context) {
	for _, work := range s.background {
		x := &pdk.Exchange{Service: &entity.Service{ID: serviceID}}
		x.SetHost(s)
		work(ctx, x)
	}
	s.background = nil
}

func newService(t testing.TB) *service {
	var entities []pdktest.Entity
	for _, o := range []schema.Object{
		{"type_path": "Query.users", "mul_arguments": []any{"first", "last"}, "add_arguments": []any{"skip"}, "service": schema.Object{"id": serviceID}},
		{"type_path": "Query.users", "add_constant": 1000},
		{"type_path": "User.friends", "mul_arguments": []any{"first"}, "mul_constant": 2, "add_constant": 5},
		{"type_path": "Node.photo", "add_constant": 8},
	} {
		entities = append(entities, pdktest.NewEntity(t, Decorations, o))
	}
	view := listedView{View: pdktest.NewView(entities...)}
	for _, e := range entities {
		view.all = append(view.all, e.Value)
	}
	return &service{Meter: Meter{PlainCost: 1, Logger: hclog.NewNullLogger(), Schemas: new(sync.Map)}, view: view, response: testSchema}
}

// price returns the cost or the error as text.
func (s *service) price(method, arguments, contentType, body string) string {
	x := &pdk.Exchange{View: s.view, Service: &entity.Service{ID: serviceID}, Upstream: pdk.Upstream{Method: method, RawQuery: arguments}}
	x.SetHost(s)
	x.Request.Header.Set("Content-Type", contentType)
	x.SetBody([]byte(body))
	cost, err := s.Cost(x, "caller")
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint("costs ", cost, ".")
}

func (s *service) want(t *testing.T, query, want string) {
	t.Helper()
	if got := s.price("POST", "", "application/graphql", query); !strings.Contains(got, want) {
		t.Errorf("%.100s: got %q, want %q", query, got, want)
	}
}

func TestCostOfQueries(t *testing.T) {
	bomb := []byte("{users{...f0}} fragment f1100 on User{id}")
	for i := range 1100 {
		bomb = fmt.Appendf(bomb, "fragment f%d on User{...f%d ...f%[2]d}", i, i+1)
	}

	const nested = "{users(first:20){id friends(first:10){id photo}}}"
	s := newService(t)
	for _, c := range [][2]string{
		{"{users{id __typename}}", "costs 4."},
		{nested, "costs 3722."},
		{"{a:users(first:9){id} b:users(skip:4){id}}", "costs 17."},
		{"{users(first:0,last:50){id}}", "costs 52."},
		{`{users(first:"50"){id @skip(if:true)}}`, "costs 52."},
		{"query($n:Int=50){users(first:$n){id}}", "costs 52."},
		{"{node{friends{id}}}", "costs 21."},
		{"query($n:Int){node{...on User{...{friends(first:$n){id}}}}}", "costs 21."},
		{"{...f ...f} fragment f on Root{users(first:9){id}}", "costs 21."},
		{"{__schema{types{name}}}", "costs 4."},
		{"{users(first:1e300,last:1e300){id}}", "costs 1e+100."},
		{string(bomb), "costs 1e+100."},
		{"{users(first:-1){id}}", "must be one number"},
		{`{users(first:"NaN"){id}}`, "must be one number"},
		{"{users(first:[9]){id}}", "must be one number"},
		{"{users(first:9,first:null){id}}", "must be one number"},
		{"{...f} fragment f on Root{...f}", "spreads itself"},
		{"{...f}", "undefined"},
		{"{...f} fragment f on Root{a} fragment f on Root{b}", "defined twice"},
		{"query($n:Int=9,$n:Int){a}", "defined twice"},
		{"query a{a} query b{b}", "exactly one"},
		{"mutation{users{id}}", "does not have"},
		{"{users{nickname}}", "nickname"},
		{strings.Repeat("{a", 2000) + strings.Repeat("}", 2000), "valid GraphQL"},
		{"{" + strings.Repeat("a ", maxTokens) + "}", "valid GraphQL"},
	} {
		s.want(t, c[0], c[1])
	}

	s.PlainCost = 0
	s.want(t, nested, "costs 3301.")
	s.want(t, "{node{__typename}}", "costs 1.")
}

func TestFormsOfRequests(t *testing.T) {
	const (
		query  = "query($n:Int=1){users(first:$n){id}}"
		member = `"query":"` + query + `"`
		body   = "{" + member + "}"
	)

	s := newService(t)
	for _, c := range []struct{ method, arguments, contentType, body, want string }{
		{"POST", "apikey=a", JSONType + "; charset=UTF-8", "{" + member + `,"variables":{"n":50},"operationName":null}`, "costs 52."},
		{"POST", "", JSONType, "[" + body + "," + body + "]", "costs 6."},
		{"POST", "", JSONType, `{"query":"query a{__typename} query b{users{id}}","operationName":"b"}`, "costs 3."},
		{"GET", "query=" + query + `&variables={"n":50}`, "", "", "costs 52."},
		{"POST", "operationName=b", JSONType, `{"query":"query b{users{id}}","operationName":"b"}`, "costs 3."},
		{"POST", "operationName=a", JSONType, `{"query":"query b{users{id}}","operationName":"b"}`, "differs"},
		{"POST", "operationName=a", JSONType, "[" + body + "]", "differs"},
		{"POST", "operationName=a&variables={}", JSONType, body, "either in the URL"},
		{"OPTIONS", "", "", "", "costs 0."},
		{"GET", "", "", "", "no GraphQL query"},
		{"GET", "query={a}&query={b}", "", "", "repeated"},
		{"GET", "query={a}&variables[n]=9", "", "", "expected only"},
		{"GET", "", JSONType, body, "either in the URL"},
		{"POST", "Query={a}", JSONType, body, "either in the URL"},
		{"POST", "a=1;query={a}", JSONType, body, "URL-encoded"},
		{"POST", "", "text/plain", body, "expected application/json"},
		{"POST", "", JSONType + ";charset=utf-7", body, "UTF-8"},
		{"POST", "", JSONType, "{" + member + "," + member + "}", "duplicate"},
		{"POST", "", JSONType, "{" + member + `,"Query":"{a}"}`, "expected only"},
		{"POST", "", JSONType, "{" + member + `,"variables":"{}"}`, "expected only"},
		{"POST", "", JSONType, "{" + member + `,"extensions":{"persistedQuery":{"sha256Hash":"0"}}}`, "hash"},
		{"POST", "", JSONType, "[" + strings.Repeat(body+",", maxBatch) + body + "]", "batch"},
	} {
		if got := s.price(c.method, c.arguments, c.contentType, c.body); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestIntrospection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t)
		for i, c := range []struct {
			after                 time.Duration
			response, query, want string
			calls                 int
		}{
			{0, "", "{users{id}}", "introspection failed", 1},
			{0, testSchema, "{users{id}}", "introspection failed", 1},
			{time.Second, `{"errors":[]}`, "{users{id}}", "no schema", 2},
			{time.Second, testSchema, "{users{id}}", "costs 3.", 3},
			{0, testSchema, "{users{age}}", "does not have", 3},
			{time.Second, testSchema, "{users{id}}", "costs 3.", 3},
			{0, strings.ReplaceAll(testSchema, `"id"`, `"age"`), "{users{id age}}", "costs 4.", 4},
			{schemaTTL, "", "{users{id}}", "costs 3.", 5},
			{time.Second, "", "{users{id}}", "costs 3.", 5},
			{schemaTTL, strings.ReplaceAll(testSchema, "7", "8"), "{node{friends{id}}}", "costs 21.", 6}, // does not wait
			{0, "", "{node{friends{id}}}", "costs 23.", 6},
			{0, "", "{users{age}}", "does not have", 6},
		} {
			time.Sleep(c.after)
			s.response = c.response
			s.want(t, c.query, c.want)
			s.finish(t.Context())
			if s.calls != c.calls {
				t.Errorf("step %d: %d introspections, want %d", i, s.calls, c.calls)
			}
		}
	})
}

func TestFailedRefreshIsRepeatedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t)
		s.LogOnly = true
		for _, response := range []string{"", testSchema} {
			s.response = response
			s.want(t, "{users{id}}", "has no schema")
			s.finish(t.Context())
			time.Sleep(refreshRetryDelay)
		}
		s.want(t, "{users{id}}", "costs 3.")
	})
}

func TestRemovedImplementation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t)
		s.response = strings.Replace(testSchema, `{"name":"Node","possibleTypes":[`,
			`{"name":"Bot","fields":[{"name":"friends"}]},{"name":"Node","possibleTypes":[{"name":"Bot"},`, 1)
		s.want(t, "{node{friends{id}}}", "costs 21.")
		withoutUser := strings.ReplaceAll(testSchema, "User", "Bot")
		for _, c := range []struct {
			after          time.Duration
			response, want string
		}{
			{schemaTTL, strings.ReplaceAll(testSchema, "7", "8"), "costs 23."},
			{schemaTTL, withoutUser, "costs 23."},
			{schemaIdleTime, withoutUser, "costs 4."},
		} {
			time.Sleep(c.after)
			s.response = c.response
			s.want(t, "{__typename}", "costs 2.")
			s.finish(t.Context())
			s.want(t, "{node{friends{id}}}", c.want)
		}
	})
}

func TestParseMemory(t *testing.T) {
	for _, query := range []string{
		"{" + strings.Repeat("a ", maxTokens-2) + "}",
		"{a(b:[" + strings.Repeat("1 ", maxTokens-9) + "])}",
		`{a(b:"""` + strings.Repeat("\n", 1<<20) + `""")}`,
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Parse(query, "")
		runtime.ReadMemStats(&after)
		if used := int64(after.TotalAlloc - before.TotalAlloc); err != nil || used > parseMemory(query) {
			t.Errorf("%.10q: allocated %d bytes of %d, error %v", query, used, parseMemory(query), err)
		}
	}
}

func FuzzCost(f *testing.F) {
	f.Add(`query q($n:[Int!]=2){users(first:$n,last:"3"){...f}} fragment f on Node{...on User{id}}`)
	s := newService(f)
	f.Fuzz(func(t *testing.T, query string) {
		got := s.price("POST", "", "application/graphql", query)
		if cost, ok := strings.CutPrefix(got, "costs "); ok && strings.IndexAny(cost, "123456789") != 0 {
			t.Errorf("the query %s", got)
		}
	})
}
