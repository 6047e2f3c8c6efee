//go:build !race

// The race detector makes sync.Pool drop items at random.

package proxy_test

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"runtime"
	"strings"
	"testing"
)

// costRoutes are open routes for all paths below /x. Each is tried with a guard on its backend, and without.
var costRoutes = map[string]string{
	"prefix":   `"paths":["/"],"strip_path":false`,
	"stripped": `"paths":["/x"]`,
	"pattern":  `"paths":["~/x/(?:[a-z]+|.)*$"],"strip_path":false`,
	"rewrite":  `"paths":["/x"],"filters":{"rewrite":{"prefix":"/x","replace_prefix":"/y"}}`,
}

// costClient serves one of costRoutes. It returns a function that sends a request on an open connection, and returns the status.
func costClient(t testing.TB, route string, isGuarded bool) func(request []byte) int {
	t.Helper()
	g := newGateway(t, nil)
	g.serve(
		g.put("services", 1, `"url":%q`, zeroAllocUpstream(t)+"/v1"), g.put("routes", 1, `"service":1,%s`, route),
		g.put("routes", 2, `"paths":["/admin","/x/admin","/Staff","~/(en|de|fr)/account"],"service":1,"strip_path":false`),
		g.put("plugins", 1, `"name":"key-auth","route":2,"enabled":%t`, isGuarded),
	)
	return g.statusClient()
}

func (g *gateway) statusClient() func(request []byte) int {
	t := g.t
	var c net.Conn
	responses := new(bufio.Reader)
	connect := func() {
		var err error
		if c, err = net.Dial("tcp", g.address); err != nil {
			t.Fatal(err)
		}
		responses.Reset(c)
	}
	connect()
	t.Cleanup(func() { _ = c.Close() })

	return func(request []byte) int {
		if _, err := c.Write(request); err != nil {
			t.Fatal(err)
		}
		r, err := http.ReadResponse(responses, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, r.Body)
		_ = r.Body.Close()
		if r.Close {
			_ = c.Close()
			connect()
		}
		return r.StatusCode
	}
}

func getRequest(path string) []byte {
	return fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: h\r\n\r\n", path)
}

// padded repeats filler after start, up to a length.
func padded(start, filler string, length int) string {
	return start + strings.Repeat(filler, max(length-len(start), 0)/len(filler))
}

// manyReadings has every kind of reading.
const manyReadings = `/x/%40\%2F%2F.%2F;a%3B/..;/`

// hostilePath returns a random start with many readings, and a random filler. Some have other methods too.
func hostilePath(random *rand.Rand, length int) string {
	pieces := []string{"/", "/", "a", "B", "admin", "%2F", "%2f", `\`, "%5C", ";", "%3B", "%40", ".", "..", "..;", "%2e", "%25", "%20", "-", "%C3%A9"}
	text := func(n int) (s string) {
		for range n {
			s += pieces[random.IntN(len(pieces))]
		}
		return s
	}
	path := padded("/x/a/b/c/"+text(random.IntN(30)), text(1+random.IntN(12)), length)
	return path + []string{"", "", "/", "/?_method=HEAD,PUT,POST"}[random.IntN(4)]
}

// escapedURL returns a signed URL of S3 as a segment of about that length.
func escapedURL(length int) string {
	const start = "https://b.s3.example.com/Summer%20Sale/IMG_1.JPG?X-Amz-Credential=A%2F20270109&X-Amz-Security-Token="
	return url.QueryEscape(padded(start, "IQoJb3JpZ2luX2Vj%2BEJr%2F", length*5/6))
}

func TestInnocentPathsPass(t *testing.T) {
	paths := []string{
		padded("/x/", "Ab/", 8000),
		padded("/x/projects/group%2Fname/files/", "Dir%2F", 8000),
		padded("/x/users/ann%40example.com/", "Ab+%3D", 8000),
		padded("/x/compare/v1..v2/", "Dir%2F", 8000),
		padded("/x/page;jsessionid=A1/", "Ab/", 8000),
		padded("/x/300x200/https%3A%2F%2Fexample.com%2F", "Img%2F", 4000),
		padded("/x/go;jsessionid=A1/https%3A%2F%2Fexample.com%2Fa..b%3F", "Q%3D1%26", 300),
		"/x/insecure/rs:fill:300:400/plain/" + escapedURL(3000) + "@webp",
		"/x/proxy/" + escapedURL(1000) + ";jsessionid=A1",
		"/x/https%3A%2F%2Fexample.com%2FPhoto.jpg/",
		"/x/%40Types%2Fnode/-/node-26.0.0.tgz",
		"/x/a/%252F%2f..//%3B%2B%2f%61b",
		"/x/tags/arn%3Aaws%3Aiam%3A%3A123%3Arole%2Faws-service-role%2FMy%40Role",
		"/x/_api/web/GetFileByServerRelativeUrl('%2Fsites%2FShared%20Documents%2FQ1%3B%20R%26D.xlsx')/$value",
	}
	for name, route := range costRoutes {
		send := costClient(t, route, true)
		for _, path := range paths {
			if status := send(getRequest(path)); status != http.StatusOK {
				t.Errorf("%s: %.60s, of %d bytes: got %d, want 200", name, path, len(path), status)
			}
		}
	}
}

// Another host's guard takes every path of the backend, so each reading is searched for.
func TestPatternsOfOtherRoutesSpareLongPaths(t *testing.T) {
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{guarded: `"paths":["~/(en|de)/admin","~/.*/private/.*"]`, more: []string{
		`routes 5 "hosts":["staff.test"],"service":1`, `plugins 5 "name":"basic-auth","route":5`,
	}})
	long := "/plain/" + escapedURL(3000)
	g.wantStatuses(byStatus{200: {long, "HEAD " + long}, 401: {"/a%2FPrivate%2F" + escapedURL(200)}})
}

// Each reading is a copy of the path, so the bytes that a request allocates show its work.
func TestTheWorkOfAPathIsBounded(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, route := range costRoutes {
		for _, isGuarded := range []bool{false, true} {
			send := costClient(t, route, isGuarded)
			if status := send(getRequest(padded(manyReadings, "a/", 7800))); status != http.StatusBadRequest {
				t.Errorf("%s, guarded = %t: got %d for too many readings, want 400", name, isGuarded, status)
			}

			paths := []string{padded(manyReadings, "a/", 7800), padded(manyReadings, "{", 7800)}
			for range 60 {
				paths = append(paths, hostilePath(random, 32<<random.IntN(8)))
			}
			for _, path := range paths {
				request := getRequest(path)
				limit := uint64(60*len(path) + 256<<10)
				got := uint64(math.MaxUint64)
				for try := 0; try < 5 && got > limit; try++ { // a request may have to refill a pool, such as that of package regexp
					var before, after runtime.MemStats
					runtime.ReadMemStats(&before)
					send(request)
					runtime.ReadMemStats(&after)
					got = after.TotalAlloc - before.TotalAlloc
				}
				if got > limit {
					t.Errorf("%s, guarded = %t: %.80s, of %d bytes, allocated %d bytes, want at most %d", name, isGuarded, path, len(path), got, limit)
				}
			}
		}
	}
}

// BenchmarkSpellings measures round trips. No path should take over 15 times as long as the plain one of its route and length.
func BenchmarkSpellings(b *testing.B) {
	for name, route := range costRoutes {
		send := costClient(b, route, true)
		for _, length := range []int{100, 1000, 7800} {
			random := rand.New(rand.NewPCG(1, 2))
			paths := []string{padded("/x/", "a/", length), padded(manyReadings, "a/", length), hostilePath(random, length), hostilePath(random, length)}
			for i, kind := range []string{"plain", "many", "random1", "random2"} {
				b.Run(fmt.Sprintf("%s/%d/%s", name, length, kind), func(b *testing.B) {
					request := getRequest(paths[i])
					for b.Loop() {
						send(request)
					}
				})
			}
		}
	}
}

// BenchmarkPlainPaths measures round trips of a plain request, on a backend that has another route with a guard, and without one.
func BenchmarkPlainPaths(b *testing.B) {
	const login = `plugins 1 "name":"key-auth","route":1,"config":{"anonymous":"guest"}`
	for name, entities := range map[string][]string{
		"prefix":   {`routes 1 "paths":["/"],"strip_path":false,"service":1`},
		"stripped": {`routes 1 "paths":["/shop"],"service":1`},
		"host":     {`routes 1 "paths":["/shop"],"hosts":["h"],"service":1`},
		"login":    {`routes 1 "paths":["/shop"],"service":1`, `consumers 1 "username":"guest"`, login},
	} {
		for _, isGuarded := range []bool{false, true} {
			g := newGateway(b, nil)
			g.serve(append(g.parseEntities(entities),
				g.put("services", 1, `"url":%q`, zeroAllocUpstream(b)),
				g.put("routes", 2, `"paths":["/admin"],"service":1,"strip_path":false`),
				g.put("plugins", 2, `"name":"key-auth","route":2,"enabled":%t`, isGuarded),
			)...)
			send := g.statusClient()
			request := []byte("GET /shop/items/1234?page=2 HTTP/1.1\r\nHost: h\r\n" + strings.Repeat("X-Header: value\r\n", 10) + "\r\n")
			b.Run(fmt.Sprintf("%s/guarded=%t", name, isGuarded), func(b *testing.B) {
				for b.Loop() {
					send(request)
				}
			})
		}
	}
}
