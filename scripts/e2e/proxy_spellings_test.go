package e2e

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// Each real backend marks its guarded pages with the header X-Secret: /api/admin and below, /exact, GET /report and DELETE /items.
var spellingBackends = map[string]func(t *testing.T, address string){
	"nginx": func(t *testing.T, address string) {
		serveWithNginx(t, address, `access_log off; server { listen `+address+`;
			location /api/admin/ { add_header X-Secret 1; return 200; }
			location = /exact { add_header X-Secret 1; return 200; }
			location / { return 200; } }`)
	},
	"Express": func(t *testing.T, address string) {
		modules := filepath.Dir(installedFile(t, "/usr/share/nodejs/express"))
		startInstalled(t, "env", "NODE_PATH="+modules, "node", "testdata/spellings/express.js", port(address)).awaitListening(address)
	},
	"Tomcat": func(t *testing.T, address string) {
		classes := installedFile(t, "/usr/share/java/tomcat10-embed-core.jar") + ":" + installedFile(t, "/usr/share/java/tomcat10-annotations-api.jar")
		startInstalled(t, "java", "-cp", classes, "testdata/spellings/Backend.java", port(address), t.TempDir()).awaitListening(address)
	},
	"gunicorn": func(t *testing.T, address string) {
		dir := t.TempDir() // Python writes its cache beside the source
		if err := os.CopyFS(dir, os.DirFS("testdata/spellings")); err != nil {
			t.Fatal(err)
		}
		startInstalled(t, "gunicorn", "--bind", address, "--chdir", dir, "backend:app").awaitListening(address)
	},
}

func installedFile(t *testing.T, path string) string {
	t.Helper()
	testkit.Needs(t, filepath.Base(path))
	if _, err := os.Stat(path); err != nil {
		testkit.Missing(t, path)
	}
	return path
}

const spellingsConfig = `_format_version: "3.0"
consumers: [{username: alice, keyauth_credentials: [{key: a}]}]
services:
  - url: http://%[1]s
    routes:
      - {paths: [/], strip_path: false}
      - {paths: [/site]}
      - {paths: [/api/admin, ~/exact$], strip_path: false, plugins: [{name: key-auth}]}
      - {paths: [/report], methods: [GET], strip_path: false, plugins: [{name: key-auth}]}
      - {paths: [/items], methods: [DELETE], strip_path: false, plugins: [{name: key-auth}]}
  - url: http://%[1]s/pub
    routes: [{paths: [/files]}]
`

// dotSegment matches what the gateway resolves or refuses, so that the backend may get another path.
var dotSegment = regexp.MustCompile(`(?i)\.\.|/\.|%2e`)

// No spelling reaches a guarded page without the key. With the key, those that the backend serves still arrive.
func TestSpellingsAgainstRealBackends(t *testing.T) {
	t.Parallel()
	for name, start := range spellingBackends {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			backend := process.FreeAddress()
			start(t, backend)
			c := newCluster(t, 1)
			c.applyText(fmt.Sprintf(spellingsConfig, backend))
			c.nodes[0].awaitStatus("/exact", 401)
			gateway := strings.TrimPrefix(c.nodes[0].base, "http://")

			random := rand.New(rand.NewPCG(numberFromEnv(t, "SPELLING_SEED", 1), 0))
			served := 0
			for range 1500 {
				request := randomSpelling(random)
				if servesSecret(t, gateway, request) {
					t.Errorf("%q reached a guarded page without the key", request)
				}

				wasServed := servesSecret(t, backend, request)
				if wasServed && !dotSegment.MatchString(request) && !servesSecret(t, gateway, request+"Apikey: a\r\n") {
					t.Errorf("%q with the key did not reach its page", request)
				}
				if wasServed {
					served++
				}
			}
			t.Logf("the backend itself serves a guarded page for %d spellings", served)
			if served < 50 {
				t.Error("the spellings are too few to show much")
			}

			for _, path := range []string{"/projects/a%2Fb", "/@scope%2Fname", "/bucket/a%2F..%2Fb", "/panel;jsessionid=A1", "/API/Admin1", "/site/x", "/files/a..b"} {
				if r := sendSpelling(t, gateway, "GET "+path+" HTTP/1.1\r\n"); r.Header.Get("Via") == "" {
					t.Errorf("%s got %d from the gateway, want the backend's response", path, r.StatusCode)
				}
			}
		})
	}
}

// randomSpelling returns the start of a request for one of the guarded pages. Most choices of its grammar are the plain one.
func randomSpelling(random *rand.Rand) string {
	pick := func(plain string, others ...string) string {
		if random.IntN(4) > 0 {
			return plain
		}
		return others[random.IntN(len(others))]
	}
	separator := func() string {
		return pick("/", "%2F", "%2f", `\`, "%5C", "//", "/./", ";x=1/", "/;x/", "/.;/", ";%2F", "/%2e/", "%2F%2F", "%252F")
	}

	path := pick("", "/site", "/files", "/files/..", "/x")
	if path == "/x" || path == "/files" {
		path += separator() + pick("..", "%2e%2e", ".%2E", "..;", "..;x")
	}
	page := [][]string{{"api", "admin", "users"}, {"api", "admin", "users"}, {"exact"}, {"report"}, {"items"}}[random.IntN(5)]
	for _, word := range page {
		escaped := fmt.Sprintf("%%%02x%s", word[0], word[1:])
		detour := pick("", "x"+separator()+".."+separator(), "", "")
		switch {
		case path == "":
			path = "/"
		case path != "/site" || random.IntN(2) == 0: // strip_path also cuts "/siteapi"
			path += separator()
		}
		path += detour + pick(word, strings.ToUpper(word), strings.ToUpper(word[:1])+word[1:], escaped)
	}
	path += pick("", "/", ";x", "/;x", "%2F", "/.", "?_method=DELETE")

	method := pick("GET", "HEAD", "POST", "DELETE")
	override := pick("", "X-HTTP-Method-Override: DELETE\r\n", "X_HTTP_Method_Override: get\r\n")
	if override != "" {
		method = "POST"
	}
	return method + " " + path + " HTTP/1.1\r\n" + override
}

func servesSecret(t *testing.T, address, start string) bool {
	t.Helper()
	return sendSpelling(t, address, start).Header.Get("X-Secret") != ""
}

// sendSpelling completes a request, and sends it byte for byte.
func sendSpelling(t *testing.T, address, start string) *http.Response {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))

	if _, err := io.WriteString(conn, start+"Host: example.com\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	r, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodHead}) // without its body
	if err != nil {
		t.Fatalf("%q: %v", start, err)
	}
	_ = r.Body.Close()
	return r
}
