package e2e

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
)

func TestApplyThatLosesItsResponseSaysHowToFindOut(t *testing.T) {
	t.Parallel()
	g := newGateway(t).startAndWait()
	admin, _ := url.Parse(g.admin.base)
	forward := httputil.NewSingleHostReverseProxy(admin)
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("fingerprint") {
			forward.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r)
	}))
	defer relay.Close()

	const document = `{_format_version: "3.0", consumers: [{username: ann}]}`
	arguments := " --admin-url " + relay.URL + " " + saveText(t, filepath.Join(t.TempDir(), "kong.yml"), document)
	if out := g.expect("apply --yes"+arguments, 1, "may have been applied", `run "diff"`); strings.Contains(out, "TLS") {
		t.Errorf("apply blames TLS:\n%s", out)
	}
	g.expect("diff"+arguments, 0, "No changes")
}
