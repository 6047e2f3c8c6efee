package admin_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
)

func TestWarningHeaders(t *testing.T) {
	s := newServerWithFlavor(t, entity.Expressions, nil)
	json := headers{"Content-Type": "application/json"}

	for _, c := range []struct {
		body   string
		status int
		want   string // the warning headers, joined
	}{
		{
			`{"paths":["/a","~/b(?=c)"],"headers":{"x":["~*(a)\\1"]}}`, 201,
			`headers.x: the regular expression "(a)\\1" needs backtracking;paths.2: the regular expression "/b(?=c)" needs`,
		},
		{`{"paths":["~/b"]}`, 201, ""},
		{
			`{"expression":"http.path ~ \"(?!a)b\" && net.port == 80"}`, 201,
			`expression: net.port is the old name of net.dst.port;expression: the regular expression "(?!a)b" needs`,
		},
		{`{"expression":"http.path == \"/\" && nope == 1"}`, 400, "expression: line 1, column 21: Unknown LHS field"},
	} {
		r := s.do("POST", "/routes", json, c.body).wantStatus(c.status)
		lines := r.header.Values("X-Sluice-Warning")

		want := strings.Split(c.want, ";")
		if c.want == "" {
			want = nil
		}
		if len(lines) != len(want) {
			t.Errorf("%s: %q", c.body, lines)
			continue
		}
		for i := range want {
			if !strings.HasPrefix(lines[i], want[i]) {
				t.Errorf("%s: %q, want %q", c.body, lines[i], want[i])
			}
		}
	}

	s.do("PUT", "/routes/r", json, `{"paths":["~/a(?=b)"]}`).wantStatus(200)
	if r := s.do("PATCH", "/routes/r", json, `{"methods":["GET"]}`).wantStatus(200); !strings.Contains(r.header.Get("X-Sluice-Warning"), "paths.1") {
		t.Errorf("%v", r.header)
	}
}

func TestDeprecatedFieldsAreNamed(t *testing.T) {
	g := newTenants(t, nil)
	for plugin, want := range map[string]bool{
		`{"name":"rate-limiting","config":{"hour":1,"redis_host":"r"}}`:                      true,
		`{"name":"rate-limiting","config":{"hour":1,"redis_host":"r","redis":{"host":"r"}}}`: false,
		`{"name":"datadog","config":{"queue_size":5}}`:                                       true,
		`{"name":"datadog","config":{"queue_size":1,"retry_count":null}}`:                    false,
	} {
		document := `{"_format_version":"3.0","plugins":[` + plugin + `]}`
		for path, body := range map[string]string{"/plugins": plugin, "/config": fmt.Sprintf(`{"type":"json","config":%q}`, document)} {
			warnings := g.wantStatus(200, g.root, "POST "+path+"?dry_run=1 "+body).header.Values("X-Sluice-Warning")
			if got := strings.Contains(fmt.Sprint(warnings), "deprecated"); got != want {
				t.Errorf("POST %s %s warns %q, want a deprecation: %t", path, body, warnings, want)
			}
		}
	}
}
