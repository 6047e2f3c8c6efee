package grpcgateway

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// matchGlob is a simple reference implementation of path template matching. * matches one or more
// characters within a segment, and ** matches one or more of any character. It tracks every position in
// the path that the pattern so far can reach.
func matchGlob(pattern, text string) bool {
	path := []rune(text)
	reached := make([]bool, len(path)+1)
	reached[0] = true
	for pattern != "" {
		want, n := utf8.DecodeRuneInString(pattern)
		many := strings.HasPrefix(pattern, "**")
		if many {
			n = 2
		}
		next := make([]bool, len(reached))
		for i, r := range path {
			if want == '*' {
				next[i+1] = (reached[i] || next[i]) && (many || r != '/')
			} else {
				next[i+1] = reached[i] && r == want
			}
		}
		pattern, reached = pattern[n:], next
	}
	return reached[len(path)]
}

// FuzzPathTemplate compares the path templates of google.api.http with a reference matcher, and
// checks each variable's value against its own pattern.
func FuzzPathTemplate(f *testing.F) {
	for _, seed := range [][2]string{
		{"/v1/items/{id}", "/v1/items/7"},
		{"/v1/items/{id}", "/v1/items/7/8"},
		{"/v1/{id}", "/v1/"},
		{"/a.b/(c)+", "/aXb/cc"},
		{"/v1/{name=projects/*}/items/{item.id}:copy", "/v1/projects/é/items/a:b:copy"},
		{"/*/{path=**}", "/a/b/c%2F"},
		{"/{a=**}/{b=**}", "/1/2/3"},
		{"/{id", "/1"},
		{"/{}/{=}}", "/1/}"},
		{"/{a={b}}", "/{b}"},
		{"/{a=**}", "/1\n2"},
		{"", "/"},
	} {
		f.Add(seed[0], seed[1])
	}

	variable := regexp.MustCompile(`\{([\w.]+)(?:=([^{}]+))?\}`)
	f.Fuzz(func(t *testing.T, template, path string) {
		if len(template)+len(path) > 512 || !utf8.ValidString(template) { // protobuf strings are valid UTF-8
			return
		}

		match, names := compilePathTemplate(template)
		if match.NumSubexp() != len(names) {
			t.Fatalf("%q: %d groups for the variables %q", template, match.NumSubexp(), names)
		}

		var wantNames, patterns []string
		glob := variable.ReplaceAllStringFunc(template, func(text string) string {
			m := variable.FindStringSubmatch(text)
			wantNames, patterns = append(wantNames, m[1]), append(patterns, cmp.Or(m[2], "*"))
			return patterns[len(patterns)-1]
		})
		if strings.ContainsAny(glob, "{}") || strings.Count(glob, "**") != strings.Count(template, "**") || strings.Contains(glob, "***") {
			return // skip templates that are malformed or have adjacent wildcards
		}

		values := match.FindStringSubmatch(path)
		if want := matchGlob(glob, path); (values != nil) != want || !slices.Equal(names, wantNames) {
			t.Fatalf("%q on %q: got %q = %q; want %q, match = %t", template, path, names, values, wantNames, want)
		}
		for i := 1; i < len(values); i++ {
			if !matchGlob(patterns[i-1], values[i]) {
				t.Errorf("%q on %q: %s = %q does not match %q", template, path, names[i-1], values[i], patterns[i-1])
			}
		}
	})
}
