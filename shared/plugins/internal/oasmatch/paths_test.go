package oasmatch

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// pathsOf returns paths whose operations are their templates. Those at even positions have GET, and the others PUT.
func pathsOf(tb testing.TB, n int, template func(i int) string) *Paths[string] {
	tb.Helper()
	spec := &openapi3.T{}
	for i := range n {
		spec.AddOperation(template(i), []string{"GET", "PUT"}[i%2], &openapi3.Operation{})
	}

	paths, err := NewPaths(spec, BasePath{}, func(template, _ string) (*string, error) { return &template, nil })
	if err != nil {
		tb.Fatal(err)
	}
	return paths
}

func scan(paths *Paths[string], path string) *string {
	for _, item := range paths.paths {
		matches := path == item.prefix
		if item.pattern != nil {
			matches = strings.HasPrefix(path, item.prefix) && item.pattern.MatchString(path)
		}
		if op := item.operations["GET"]; matches && op != nil {
			return op
		}
	}
	return nil
}

func TestFindAgreesWithScan(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	randomPath := func(segments ...string) string {
		parts := make([]string, 1+r.IntN(3))
		for i := range parts {
			parts[i] = segments[r.IntN(len(segments))]
		}
		return "/" + strings.Join(parts, "/")
	}

	for round := range 50 {
		paths := pathsOf(t, 60, func(int) string {
			return randomPath("a", "b", "", "..", "{x}", "{y}", "a{x}", "{x}.{y}", "%7Bx%7D", "\ufffd")
		})
		for range 100 {
			path := randomPath("a", "b", "", "A", "ab", "a.b", "{x}", "%7Bx%7D", "\ufffd", "\xff")
			if got, _ := paths.Find("GET", path); got != scan(paths, path) {
				t.Fatalf("round %d: Find(%q) differs from a scan", round, path)
			}
		}
	}
}

func BenchmarkFind(b *testing.B) {
	for _, n := range []int{2, 2000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			paths := pathsOf(b, n, func(i int) string { return fmt.Sprintf("/accounts/{account}/kind%04d/{id}", i) })
			path := fmt.Sprintf("/accounts/7/kind%04d/42", n-2)
			for b.Loop() {
				if op, _ := paths.Find("GET", path); op == nil {
					b.Fatal("no match")
				}
			}
		})
	}
}
