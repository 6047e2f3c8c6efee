//go:build !race

package proxy_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// longPaths returns paths of 0.5 to 3 kB below /x, as image proxies, archives and servlet containers have them.
func longPaths() (paths []string) {
	random := rand.New(rand.NewPCG(1, 2))
	token := func(length int) string {
		const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
		b := make([]byte, length)
		for i := range b {
			b[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(b) + "=="
	}

	for _, length := range []int{500, 800, 1200, 1700, 2300, 3000} {
		signed := "https://b.s3.example.com/Summer%20Sale/IMG_1.JPG?X-Amz-Credential=A%2F20270109&X-Amz-Security-Token=" + url.QueryEscape(token(length*3/4))
		escaped := url.QueryEscape(signed)
		paths = append(paths,
			"/x/insecure/rs:fill:300:400/plain/"+escaped+"@webp",
			"/x/unsafe/300x200/filters:format(webp):quality(80)/"+escaped,
			"/x/unsafe/fit-in/"+escaped+"/",
			"/x/proxy/"+escaped+";jsessionid=A1B2",
			"/x/image;w=300;h=200/"+escaped,
			"/x/page;jsessionid=A1B2/"+padded("", "Section/", length),
			"/x/cars"+padded("", ";color=Red;make=A%2FB/models", length),
			"/x/web/20270109im_/https://example.com/go/"+escaped,
			"/x/web/20270109/https://example.com/a;jsessionid=A1/"+url.QueryEscape(token(length)),
			"/x/projects/group%2Fname/files/"+padded("", "Dir%2F", length)+".env.example/raw",
			"/x/state/"+url.QueryEscape(token(length)),
			"/x/users/ann%40example.com/"+url.QueryEscape(token(length)),
		)
	}
	return paths
}

// longPathSetups have an open regex route for /x, and guards on its backend.
func longPathSetups() map[string][]string {
	const open = `routes 1 "paths":["~/x/(?<rest>.+?)/?$"],"strip_path":false,"service":1`
	const rewrite = `plugins 1 "name":"request-transformer","route":1,"config":{"replace":{"uri":"/y/$(uri_captures.rest)"}}`
	guard := func(n int, fields string) []string {
		return []string{fmt.Sprintf(`routes %d %s,"strip_path":false,"service":1`, n, fields), fmt.Sprintf(`plugins %d %s,"route":%[1]d`, n, keyAuth)}
	}

	otherHosts := append(guard(2, `"hosts":["staff.test"]`), guard(3, `"tie_break":"a","expression":"http.host =^ \".staff.test\""`)...)
	otherHosts = append(otherHosts, guard(4, `"paths":["/admin"]`)...)
	patterns := otherHosts
	for n := range 12 {
		patterns = append(patterns, guard(10+n, fmt.Sprintf(`"paths":["~/(en|de)/Account%d/.*","~/.*/private%[1]d/.*"]`, n))...)
	}
	root := guard(2, `"paths":["/"]`)
	const stripping = `routes 1 "paths":["/x"],"service":1`

	return map[string][]string{
		"pattern":            append([]string{open}, otherHosts...),
		"rewrite":            append([]string{open, rewrite}, otherHosts...),
		"twelve patterns":    append([]string{open}, patterns...),
		"extensions":         append([]string{stripping}, guard(2, `"paths":["~/.*\\.(env|git|bak)$"]`)...),
		"look-ahead":         append([]string{stripping}, guard(2, `"paths":["~/(?!x)","~/(?!pub)[a-z]+/manage$"]`)...),
		"simple rewrite":     append([]string{strings.Replace(open, ".+?)/?$", ".*)", 1), rewrite}, root...),
		"below root":         append([]string{open}, root...),
		"rewrite below root": append([]string{open, rewrite}, root...),
	}
}

func longPathClient(t testing.TB, entities []string) func(request []byte) int {
	t.Helper()
	g := newGateway(t, nil)
	g.serve(append(g.parseEntities(entities), g.put("services", 1, `"url":%q`, zeroAllocUpstream(t)))...)
	return g.statusClient()
}

func TestInnocentLongPathsPass(t *testing.T) {
	for name, entities := range longPathSetups() {
		send := longPathClient(t, entities)
		for _, path := range longPaths() {
			if status := send(getRequest(path)); status != http.StatusOK {
				t.Errorf("%s: %.50s, of %d bytes: got %d, want 200", name, path, len(path), status)
			}
		}
	}
}

// BenchmarkLongPaths is BenchmarkSpellings for longPathSetups.
func BenchmarkLongPaths(b *testing.B) {
	for name, entities := range longPathSetups() {
		send := longPathClient(b, entities)
		for _, length := range []int{100, 1000, 3000, 7800} {
			for kind, path := range map[string]string{
				"plain":    padded("/x/", "a/", length),
				"many":     padded(manyReadings, "a/", length),
				"notASCII": padded(strings.Replace(manyReadings, "..;", "B;", 1), "%C3%A9B/", length),
				"raw":      padded(strings.Replace(manyReadings, "..;", "B;", 1), "éB/", length),
				"session":  padded("/x/go;a/https%3A%2F%2Fa%2F", "éB", length),
			} {
				b.Run(fmt.Sprintf("%s/%d/%s", name, length, kind), func(b *testing.B) {
					request := getRequest(path)
					for b.Loop() {
						send(request)
					}
				})
			}
		}
	}
}
