package admin_test

import (
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/clustering"
)

// flagFixture is an Admin API with one entity named "x" of each common kind.
type flagFixture struct {
	*authServer
	revision func() uint64
}

func newFlagFixture(t *testing.T) flagFixture {
	var f flagFixture
	f.authServer = newAuthServer(t, func(o *admin.Options) {
		o.EnforceTokens, o.Audit, o.Members = false, nil, struct{ clustering.Members }{}
		f.revision = func() uint64 {
			p, _ := o.Position()
			return p.Revision
		}
	})
	f.send(201, "POST /config", `{"_format_version":"3.0","services":[{"name":"x","host":"h","routes":[{"name":"x","paths":["/"]}]}],
		"consumer_groups":[{"name":"x"}],"consumers":[{"username":"x","groups":[{"name":"x"}],"keyauth_credentials":[{"key":"x"}]}],
		"plugins":[{"name":"cors","instance_name":"x"}],"upstreams":[{"name":"x"}],"key_sets":[{"name":"x"}]}`)
	f.send(201, "POST /workspaces", `{"name":"x"}`)
	return f
}

// send makes a request and checks its status; 0 accepts any status. The body is sent as JSON unless the
// header name and value pairs set another Content-Type.
func (f flagFixture) send(status int, request, body string, header ...string) *httptest.ResponseRecorder {
	f.Helper()
	method, path, _ := strings.Cut(request, " ")
	r := httptest.NewRequestWithContext(f.Context(), method, path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	if f.api.ServeHTTP(w, r); status != 0 && w.Code != status {
		f.Errorf("%s %s: got %d %s, want %d", request, body, w.Code, w.Body, status)
	}
	return w
}

func TestEveryWriteHonorsOrRefusesADryRun(t *testing.T) {
	f := newFlagFixture(t)
	f.api.Intercept(func(method, pattern string) { t.Errorf("%s %s ran despite a dry run", method, pattern) })

	before, previews, pluginAreas := f.revision(), 0, 0
	for _, write := range f.api.Writes() {
		request := write[0] + " " + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(write[1], "x")
		for _, body := range []string{`{"tags":["new"]}`, `{"name":"new","host":"h"}`, `{"_format_version":"3.0"}`} {
			w := f.send(0, request+"?dry_run=1", body)
			if w.Code < 400 && (w.Code != 200 || !strings.Contains(w.Body.String(), `"changes":`)) || w.Code >= 500 {
				t.Errorf("%s: %d %s is no dry run", request, w.Code, w.Body)
			}
			if w.Code == 200 && !strings.Contains(w.Body.String(), `"changes":0`) {
				previews++
			}
		}

		for _, query := range []string{
			"dry_run", "dry_run=", "dry_run=ture", "dry_run=0&dry_run=1", "dryrun=1", "dry-run=true", "dryRun=All", "DRY_RUN=1", "dry_run[]=1",
			"dyr_run=1", "dry_run%3D1", "a=b;dry_run=1", "dry_run=%zz", "?dry_run=1", "a=b&amp;dry_run=1", "preview=1", "validate_only=true",
		} {
			f.send(400, request+"?"+query, `{}`)
		}
		f.send(400, request, `{}`, "X-Dry-Run", "true")
		if w := f.send(0, request, `{"dry_run":true}`); w.Code < 400 {
			t.Errorf("%s with dry_run in the body: %d %s", request, w.Code, w.Body)
		}

		if f.revision() != before {
			t.Fatalf("%s wrote a revision", request)
		}
		if strings.HasPrefix(write[1], "/proxy-cache") || write[1] == "/acme" {
			pluginAreas++
		}
	}

	if previews < 50 || pluginAreas < 5 {
		t.Errorf("the walk saw %d dry runs with changes and %d endpoints of plugins", previews, pluginAreas)
	}
}

func TestAmbiguousFlagsChangeNothing(t *testing.T) {
	f := newFlagFixture(t)
	const empty, form, multipart = `{"_format_version":"3.0"}`, "application/x-www-form-urlencoded", "multipart/form-data; boundary=b"
	parts := func(names ...string) (body string) {
		for _, name := range names {
			body += "--b\r\nContent-Disposition: form-data; name=\"" + name + "\"\r\n\r\n" + empty + "\r\n"
		}
		return body + "--b--\r\n"
	}

	before := f.revision()
	for _, query := range []string{
		"merge", "merge=ture", "mege=1", "Merge=1", "merge=0&merge=1", "append=1", "workspace=x", "select_tag=a", "cascade=true", "check_hash=2",
	} {
		f.send(400, "POST /config?"+query, empty)
	}
	for _, request := range []string{
		"PUT /services/x?merge=1", "DELETE /consumers/x?cascade=false", "DELETE /workspaces/x?cascade", "DELETE /consumers/x/consumer_groups?group=other",
		"POST /history/1/restore?only=routes",
	} {
		f.send(400, request, `{}`)
	}

	f.send(400, "POST /batch", batchBody("DELETE /consumers/x?dryrun=1"))
	f.send(400, "POST /rollouts?merge=1", rolloutBody("DELETE /consumers/x"))
	f.send(400, "DELETE /consumers/x", "dry_run=1", "Content-Type", form)
	f.send(400, "DELETE /consumers/x", parts("dry_run"), "Content-Type", multipart)
	for _, name := range []string{"dry_run", "merge", "config"} {
		f.send(400, "POST /config", "config="+empty+"&"+name+"=1", "Content-Type", form)
		f.send(400, "POST /config", parts("config", name), "Content-Type", multipart)
		f.send(400, "POST /config", parts(name, "config"), "Content-Type", multipart)
		f.send(400, "POST /config", `{"config":"_format_version: '3.0'","`+name+`":true}`)
	}

	if f.revision() != before {
		t.Error("a refused request wrote a revision")
	}

	// Queries sent by decK, go-kong, the ingress controller and the web UI.
	f.send(200, "POST /config?flatten_errors=1&dry_run=1", empty)
	f.send(201, "POST /consumers/x/basic-auth?skip_hash=false", `{"username":"u","password":"p"}`)
	f.send(400, "DELETE /services/x?host=other", "")
	if got := f.send(200, "PATCH /services/x?apikey=k&_=1", `{}`).Header().Get("X-Sluice-Warning"); got != "ignored query parameters: _" {
		t.Errorf("the warning is %q", got)
	}
	f.send(204, "DELETE /consumers/x?dry_run=false", "")
	f.send(201, "POST /config?check_hash=1&flatten_errors=1", empty)
	f.send(304, "POST /config?check_hash=1&check_hash=true", parts("config", "check_hash"), "Content-Type", multipart)
}

func TestPasswordThatLooksHashedGetsWarning(t *testing.T) {
	w := newFlagFixture(t).send(201, "POST /consumers/x/basic-auth", `{"username":"u","password":"`+strings.Repeat("0a", 32)+`"}`)
	if got := w.Header().Get("X-Sluice-Warning"); !strings.Contains(got, "looks like a hash") {
		t.Errorf("the warning is %q", got)
	}
}

func TestDryRunOfAnEntityShowsTheCascade(t *testing.T) {
	f := newFlagFixture(t)
	if got := f.send(200, "DELETE /consumers/x?dry_run=1", "").Body.String(); !strings.Contains(got, `"deleted":3`) {
		t.Errorf("got %s, want the consumer, its key and its membership", got)
	}
	f.send(400, "DELETE /services/x?dry_run=1", "") // a route refers to it
	f.send(409, "POST /services?dry_run=1", `{"name":"x","host":"h"}`)
	f.send(200, "GET /consumers/x/key-auth/x", "")
}
