package urlpath_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
)

// within returns a spend function for Readings, and a flag that stays set while the bytes suffice.
func within(bytes int) (spend func(int) bool, complete *bool) {
	complete = new(true)
	return func(n int) bool {
		bytes -= n
		*complete = bytes >= 0
		return *complete
	}, complete
}

func TestReadingsAreChargedAsTheyAreMade(t *testing.T) {
	path := `/x/%40\%2F%2F.%2F;a%3B/..;/` + strings.Repeat("a/", 3880)
	for passes := range 40 {
		spend, complete := within(passes * len(path))
		list, _ := urlpath.Readings(path, spend)
		if made := len(strings.Join(list[1:], "")); *complete || made > passes*len(path) {
			t.Errorf("with %d passes: made %d bytes, and complete = %t; want no more than the budget, and false", passes, made, *complete)
		}
	}
}

func TestReadings(t *testing.T) {
	for _, c := range []struct {
		path   string
		among  []string
		climbs bool
	}{
		{"/api;x=1/admin", []string{"/api/admin"}, false},
		{"/api%2Fadmin", []string{"/api/admin"}, false},
		{`/api\admin`, []string{"/api/admin"}, false},
		{"/users%3Aall/a%2Fb", []string{"/users:all/a%2Fb", "/users:all/a/b"}, false},
		{"/api;x%2Fadmin", []string{"/api", "/api/admin"}, false},
		{"/a/b/%2F..%2Fc", []string{"/a/c", "/a/b/c"}, false},
		{"/admin%2F..%2Fpublic", []string{"/admin/../public", "/public"}, false},
		{"/a/..;", []string{"/"}, false},
		{"/..;/admin", []string{"/admin"}, true},
		{`/a\..\..\b`, []string{"/b"}, true},
		{"/a%252F..%252F..", nil, false},
		{`/a;v=1/b%2F%2Fc/d%3Ae/f\g/h%2F..%2Fi`, []string{"/a/b/c/d:e/f/g/i"}, false},
	} {
		spend, complete := within(1 << 16)
		list, climbs := urlpath.Readings(c.path, spend)
		if climbs != c.climbs || !*complete || list[0] != c.path {
			t.Errorf("Readings(%q) = %q, %t, %t; want the path first, %t, true", c.path, list, climbs, *complete, c.climbs)
		}
		for _, want := range c.among {
			if !slices.Contains(list, want) {
				t.Errorf("Readings(%q) = %q, want %q among them", c.path, list, want)
			}
		}
	}
}

// The readings of a reading are among those of the path, and HasReadings misses no path that has any.
func FuzzReadings(f *testing.F) {
	for _, path := range []string{"/", "/a/b", "/a;x/..%2Fb", `/a\.\b//`, "/%25%32%46", "/a%3B%2F..;/b"} {
		f.Add(path)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		path := urlpath.Normalize("/" + raw)
		spend, complete := within(1 << 16)
		list, _ := urlpath.Readings(path, spend)
		if !urlpath.HasReadings(path) && len(list) > 1 {
			t.Fatalf("HasReadings(%q) = false, but Readings() = %q", path, list)
		}

		spend, _ = within(1 << 16)
		further, _ := urlpath.Readings(list[len(list)/2], spend)
		for _, reading := range further {
			if !strings.HasPrefix(reading, "/") || (*complete && !slices.Contains(list, reading)) {
				t.Fatalf("Readings(%q) = %q, want %q among them, with a slash first", path, list, reading)
			}
		}
	})
}
