package rest

import (
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRouterFind(t *testing.T) {
	var tb Router
	none := func(*Call) (Response, error) { return Response{}, nil }
	for _, pattern := range []string{
		"/", "/plugins", "/plugins/{plugins}", "/plugins/enabled", "/plugins/schema/{name}",
		"/upstreams/{upstreams}/targets/{targets}", "/upstreams/{upstreams}/targets/all",
		"/schemas/{name}", "/schemas/{db}/validate", "/schemas/plugins/{name}",
	} {
		tb.Get(pattern, none)
	}

	for _, test := range []struct {
		path, pattern string
		values        []string
	}{
		{"/", "/", nil},
		{"/plugins", "/plugins", nil},
		{"/plugins/", "/plugins", nil},
		{"/plugins/x", "/plugins/{plugins}", []string{"x"}},
		{"/plugins/enabled", "/plugins/enabled", nil},
		{"/plugins/schema", "/plugins/{plugins}", []string{"schema"}},
		{"/plugins/schema/y", "/plugins/schema/{name}", []string{"y"}},
		{"/upstreams/u/targets/all", "/upstreams/{upstreams}/targets/all", []string{"u"}},
		{"/upstreams/u/targets/%5B::1%5D:80", "/upstreams/{upstreams}/targets/{targets}", []string{"u", "[::1]:80"}},
		{"/upstreams/a%2Fb%20c/targets/t", "/upstreams/{upstreams}/targets/{targets}", []string{"a/b c", "t"}},
		{"/schemas/plugins", "/schemas/{name}", []string{"plugins"}},
		{"/schemas/plugins/validate", "/schemas/plugins/{name}", []string{"validate"}},
		{"/schemas/routes/validate", "/schemas/{db}/validate", []string{"routes"}},
		{"//plugins", "", nil},
		{"/plugins//", "", nil},
		{"/plugins/%", "", nil},
		{"/PLUGINS", "", nil},
		{"/schemas/routes/other", "", nil},
		{"/upstreams/u", "", nil},
		{"*", "", nil},
		{"", "", nil},
	} {
		e, values, found := tb.Find(test.path)
		if found != (test.pattern != "") {
			t.Errorf("%q: found is %t", test.path, found)
			continue
		}
		if !found {
			continue
		}

		if e.Pattern != test.pattern {
			t.Errorf("%q: got %q, want %q", test.path, e.Pattern, test.pattern)
		}
		if diff := cmp.Diff(test.values, values); diff != "" {
			t.Errorf("%q (-want +got):\n%s", test.path, diff)
		}
	}
}

func TestRouterAllowHeader(t *testing.T) {
	var tb Router
	none := func(*Call) (Response, error) { return Response{}, nil }
	tb.Add("/cache", map[string]Handler{http.MethodDelete: none})
	tb.Add("/x", map[string]Handler{http.MethodPost: none})
	tb.Add("/x", map[string]Handler{http.MethodGet: none})
	for path, want := range map[string]string{"/cache": "DELETE, OPTIONS", "/x": "GET, HEAD, OPTIONS, POST"} {
		if e, _, _ := tb.Find(path); e.allow != want {
			t.Errorf("%s allows %q, want %q", path, e.allow, want)
		}
	}
	defer func() {
		if recover() == nil {
			t.Error("a second endpoint on the same path and method did not panic")
		}
	}()
	tb.Get("/x", none)
}

func TestIsUUID(t *testing.T) {
	for s, want := range map[string]bool{
		"00000001-0000-4000-8000-000000000001":  true,
		"ABCDEF01-0000-4000-8000-00000000000f":  true,
		"00000001-0000-4000-8000-00000000000":   false,
		"00000001-0000-4000-8000-00000000000g":  false,
		"00000001x0000-4000-8000-000000000001":  false,
		"00000001-0000-4000-8000-0000000000011": false,
		"":                                      false,
	} {
		if got := IsUUID(s); got != want {
			t.Errorf("isUUID(%q) = %t", s, got)
		}
	}
}

func FuzzFind(f *testing.F) {
	var tb Router
	tb.Get("/a/{b}", func(*Call) (Response, error) { return Response{}, nil })
	for _, seed := range []string{"/", "/a/b", "/a/%2F", "//", "/a/%", "a"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, path string) {
		if e, values, found := tb.Find(path); found && (e == nil || len(values) != len(ParamNames(e.Pattern))) {
			t.Errorf("%q: %v %q", path, e, values)
		}
	})
}
