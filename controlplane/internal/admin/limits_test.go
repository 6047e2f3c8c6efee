package admin_test

import (
	"compress/gzip"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestRequestLimits(t *testing.T) {
	s := newServer(t, func(o *admin.Options) { o.Declarative = &fakeDeclarative{} })
	json := headers{"Content-Type": "application/json"}
	pattern := strings.Repeat("a{1000}", 3000)
	values := `{"tags":[` + strings.Repeat("{},", schema.MaxValues) + "{}]}"
	for _, tt := range []struct{ path, body, want string }{
		{"/services", values, "too many JSON values"},
		{"/routes/explain", values, "too many JSON values"},
		{"/schemas/routes/validate", `{"paths":["~/` + pattern + `"]}`, "paths.1: regular expression is too large"},
		{"/plugins", `{"name":"pre-function","config":{"log":[` + strings.Repeat(`"f()",`, 2000) + `"f()"]}}`, "too much Lua code"},
		{"/plugins", `{"name":"request-transformer","config":{"add":{"body":[` + strings.Repeat(`"a:$(1+1)",`, 2000) + `"a:$(1+1)"]}}}`, "too much Lua code"},
		{"/plugins", `{"name":"request-transformer","config":{"replace":{"uri":"$('(')` + strings.Repeat("$(1+1)", 2001) + `"}}}`, "too much Lua code"},
		{"/plugins", `{"name":"request-transformer","config":{"replace":{"uri":"` + strings.Repeat("$(1)", 300_000) + `"}}}`, "templates are too large"},
		{"/routes", `{"headers":{"a":["~*` + pattern + `"]}}`, "too large"},
		{"/plugins", `{"name":"cors","config":{"origins":["` + pattern + `"]}}`, "too large"},
		{"/plugins", `{"name":"bot-detection","config":{"deny":["` + pattern + `"]}}`, "too large"},
		{"/plugins", `{"name":"cors","condition":"http.path ~ \"` + pattern + `\""}`, "condition: regular expression is too large"},
	} {
		s.do("POST", tt.path, json, tt.body).wantStatus(400).wantBody(tt.want)
	}
	s.do("POST", "/config", headers{"Content-Type": "application/x-www-form-urlencoded"}, strings.Repeat("a&", 1001)).
		wantStatus(400).
		wantBody("Too many arguments")
	s.do("POST", "/config", headers{"Content-Type": "multipart/form-data; boundary=x"}, strings.Repeat("--x\r\n\r\na\r\n", 1001)+"--x--").
		wantStatus(400).
		wantBody("Too many arguments")

	var workspaces strings.Builder
	w := gzip.NewWriter(&workspaces)
	_, _ = io.WriteString(w, strings.Repeat(" ", 32<<20))
	_ = w.Close()
	s.do("POST", "/config", headers{"Content-Type": "text/yaml", "Content-Encoding": "gzip"}, workspaces.String()).
		wantStatus(413).
		wantBody("its compressed size")
}

func TestRefusalsNameTheLimit(t *testing.T) {
	s := newServer(t, nil)
	const arguments = "Too many arguments: the limit is 1000"
	s.do("GET", "/services?"+strings.Repeat("a=1&", 1001), nil, "").wantStatus(400).wantBody(arguments)
	s.do("POST", "/services", asForm, strings.Repeat("a=1&", 1001)).wantStatus(400).wantBody(arguments)
	multipart := headers{"Content-Type": "multipart/form-data; boundary=x"}
	s.do("POST", "/services", multipart, strings.Repeat("--x\r\n\r\na\r\n", 1001)+"--x--").wantStatus(400).wantBody(arguments)
	s.do("POST", "/services", asForm, strings.Repeat("a.", 63)+"a=1").wantStatus(400).wantBody("(a: unknown field").wantAbsent("limit")
	s.do("POST", "/services", asForm, strings.Repeat("a.", 64)+"a=1").wantStatus(400).wantBody("the limit is 64 levels")

	json := headers{"Content-Type": "application/json"}
	for _, depth := range []int{600, 20_000} {
		body := `{"a":` + strings.Repeat("[", depth) + strings.Repeat("]", depth) + "}"
		s.do("POST", "/services", json, body).wantStatus(400).wantBody("the limit is 512 levels")
		s.do("POST", "/routes/explain", json, body).wantStatus(400).wantBody("the limit is 512 levels")
		g := newTenants(t, nil)
		g.wantStatus(400, g.root, "POST /batch "+batchBody("POST /services "+body)).wantBody("the limit is 512 levels")
	}
}

// endlessLoad runs until it is canceled.
type endlessLoad struct {
	fakeDeclarative
	started func()
}

func (l *endlessLoad) Load(ctx context.Context, _ string, _ io.Reader, _ string, _ bool) (any, store.Position, error) {
	l.started()
	<-ctx.Done()
	return nil, store.Position{}, ctx.Err()
}

func TestShutdownCancelsLoads(t *testing.T) {
	load := &endlessLoad{}
	s := newServer(t, func(o *admin.Options) { o.Declarative = load })
	load.started = s.api.StopLoads
	for range 2 { // first a load that is running at shutdown, then one that starts after it
		s.do("POST", "/config", headers{"Content-Type": "text/yaml"}, "a: 1").wantStatus(503).wantBody("shutting down")
	}
}
