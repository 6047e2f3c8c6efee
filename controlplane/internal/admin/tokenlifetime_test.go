package admin_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

// However an issued OAuth2 token's expires_in is edited, the token is kept until five minutes after its new expiry,
// and never deleted earlier than before.
func TestTokenDeletionFollowsItsExpiry(t *testing.T) {
	const (
		app    = "0b6f5c1e-5d3c-4a53-9a55-0c1d8f1c7a01"
		path   = "/oauth2_tokens/t"
		nested = "/oauth2/" + app + "/oauth2_tokens/t"
		issued = `"expires_in":7200,"ttl":7500`
		never  = -1
	)
	patch := func(path, fields string) func(*server, int) {
		return func(s *server, seconds int) {
			s.do("PATCH", path, asJSON, fmt.Sprintf(`{"expires_in":%d%s}`, seconds, fields)).wantStatus(200)
		}
	}
	lifetime := regexp.MustCompile(`(expires_in\W+)7200`)
	sendBack := func(method, path string, status int) func(*server, int) {
		return func(s *server, seconds int) {
			read, _, _ := strings.Cut(path, "?")
			body := s.do("GET", read, nil, "").wantStatus(200).body
			body = lifetime.ReplaceAllString(body, fmt.Sprint("${1}", seconds))
			s.do(method, path, asJSON, body).wantStatus(status)
		}
	}
	apply := func(fields string) func(*server, int) {
		const file = `{"_format_version":"3.0","consumers":[{"username":"luka","oauth2_credentials":[{"name":"app","id":%q,` +
			`"oauth2_tokens":[{"access_token":"t","expires_in":%d%s}]}]}]}`
		return func(s *server, seconds int) {
			s.do("POST", "/config/sync", asJSON, fmt.Sprintf(file, app, seconds, fields)).wantStatus(200)
		}
	}

	follows := [3]int{86700, 7500, never}
	for name, c := range map[string]struct {
		token string
		edit  func(s *server, seconds int)
		// want has the ttl after expires_in is set to 86400, 600 and 0.
		want [3]int
	}{
		"PATCH":                 {issued, patch(path, ""), follows},
		"nested PATCH":          {issued, patch(nested, ""), follows},
		"PATCH of a response":   {issued, sendBack("PATCH", path, 200), follows},
		"PUT of a response":     {issued, sendBack("PUT", path, 200), follows},
		"edited export":         {issued, sendBack("POST", "/config", 201), follows},
		"applied file":          {issued, apply(`,"ttl":7500`), follows},
		"file without ttl":      {issued, apply(""), [3]int{never, never, never}},
		"merged export":         {issued, sendBack("POST", "/config?merge=1", 200), follows},
		"a shorter ttl":         {issued, patch(path, `,"ttl":100`), [3]int{100, 100, 100}},
		"a longer ttl":          {issued, patch(path, `,"ttl":9000`), [3]int{9000, 9000, 9000}},
		"no ttl":                {issued, patch(path, `,"ttl":0`), [3]int{never, never, never}},
		"lowered before":        {`"expires_in":60,"ttl":7500`, patch(path, ""), follows},
		"a ttl that ends it":    {`"expires_in":7200,"ttl":3000`, patch(path, ""), [3]int{3000, 3000, 3000}},
		"a refresh token's ttl": {issued + `,"refresh_token":"r"`, patch(path, ""), [3]int{7500, 7500, 7500}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, func(o *admin.Options) {
				c := o.Catalog.(declarative.Catalog)
				o.Declarative = declarative.New(declarative.Options{Plugins: plugins.Bundled().Set, Catalog: c, Kinds: o.Kinds})
			})
			s.do("POST", "/consumers", asJSON, `{"username":"luka"}`).wantStatus(201)
			s.do("POST", "/consumers/luka/oauth2", asJSON, `{"name":"app","id":"`+app+`"}`).wantStatus(201)

			for i, seconds := range []int{86400, 600, 0} {
				s.do("POST", "/oauth2_tokens", asJSON, `{"access_token":"t","credential":{"id":"`+app+`"},`+c.token+`}`).wantStatus(201)
				c.edit(s, seconds)

				got := struct {
					ExpiresIn int `json:"expires_in"`
					TTL       int `json:"ttl"`
				}{TTL: never}
				s.do("GET", path, nil, "").wantStatus(200).decode(&got)
				if got.ExpiresIn != seconds || got.TTL > c.want[i] || got.TTL < c.want[i]-60 || (got.TTL == never) != (c.want[i] == never) {
					t.Errorf("got %+v, want expires_in %d and ttl %d", got, seconds, c.want[i])
				}
				s.do("DELETE", path, nil, "").wantStatus(204)
			}
		})
	}
}
