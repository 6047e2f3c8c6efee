package admin_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestLockoutOfPartsOfRoutes(t *testing.T) {
	paths := func(path string) string { return fmt.Sprintf(`{"paths":[%q]}`, path) }
	expression := func(source string) string { return fmt.Sprintf(`{"expression":%q}`, source) }
	guarded := func(route, groups string) []string {
		return []string{
			"PUT /services/shop/routes/n " + route,
			`POST /routes/n/plugins {"name":"key-auth"}`,
			`POST /routes/n/plugins {"name":"acl","config":{"allow":[` + groups + `]}}`,
		}
	}
	const (
		orders, stock = "PUT /services/shop/routes/orders ", "PUT /services/shop/routes/stock "
		bobMayBeOut   = "?bob@orders>n: not in the acl's groups"
		vague         = "unjudged route conditions on stock"
		inStock       = `http.path ^= "/stock"`
	)

	for name, test := range map[string]struct {
		setup  string
		change []string
		want   string
	}{
		"a stricter path below": {change: guarded(paths("/orders/x"), `"gold"`), want: bobMayBeOut},
		"a path that admits":    {change: guarded(paths("/orders/x"), `"gold","silver"`)},
		"an unrelated path":     {change: guarded(paths("/other"), `"gold"`)},
		"an unrelated regex":    {change: guarded(paths(`~/(x|y)/\d+`), `"gold"`)},
		"a regex for any route": {change: guarded(paths(`~/.*\.json$`), `"gold"`), want: bobMayBeOut + "; ?anonymous@stock>n: has no key-auth credential"},
		"a regex without a shared sample": {
			setup: orders + paths("/orders/v1/"), change: guarded(paths(`~/orders/v\d+/admin`), `"gold"`), want: bobMayBeOut,
		},
		"a regex that backtracks":  {change: guarded(paths(`~/orders/(?!a)x\d(?=y)`), `"gold"`), want: bobMayBeOut},
		"a path below a catch-all": {setup: stock + paths("/"), change: guarded(paths("/new"), `"gold"`), want: "unjudged callers of a catch-all route on n"},
		"other key names below": {
			change: []string{"PUT /services/shop/routes/n " + paths("/orders/x"), `POST /routes/n/plugins {"name":"key-auth","config":{"key_names":["k"]}}`},
			want:   "unjudged key-auth on n",
		},

		"fewer alternatives":  {stock + paths("~/s/(v1|v2|v3)/x"), []string{stock + paths("~/s/(v1|v3)/x")}, vague},
		"more alternatives":   {stock + paths("~/s/(v1|v3)/x"), []string{stock + paths("~/s/(v1|v2|v3)/x")}, ""},
		"a smaller class":     {stock + paths("~/s/[a-z0-9]+$"), []string{stock + paths("~/s/[a-z]+$")}, vague},
		"a larger class":      {stock + paths("~/s/[a-z]+$"), []string{stock + paths("~/s/[a-z0-9]+$")}, ""},
		"a prefix for regex":  {stock + paths("~/s/[a-z]+$"), []string{stock + paths("/s")}, ""},
		"a regex for prefix":  {stock + paths("/s"), []string{stock + paths("~/s(/[a-z]+)*$")}, vague},
		"a lost sample":       {stock + paths("~/s/(a|b|c)$"), []string{stock + paths("~/s/(d|a)$")}, "?anonymous@stock: no route takes GET /s/c"},
		"another operand":     {stock + expression(inStock), []string{stock + expression(inStock+` && !(http.path ^= "/stock/admin")`)}, vague},
		"another alternative": {stock + expression(inStock), []string{stock + expression(inStock+` || http.path ^= "/z"`)}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openShop(t)
			if test.setup != "" {
				s.write(test.setup)
			}
			if got := summarize(s.dryRun(test.change...)); got != test.want {
				t.Errorf("got  %q\nwant %q", got, test.want)
			}
		})
	}
}

func TestLockoutByCredentialsInUse(t *testing.T) {
	s := openShop(t)
	check := func(want string, change ...string) {
		t.Helper()
		if got := summarize(s.dryRun(change...)); got != want {
			t.Errorf("%s:\ngot  %q\nwant %q", change, got, want)
		}
	}

	const addJWT = `POST /routes/orders/plugins {"name":"jwt"}`
	s.write(`POST /consumers/alice/jwt {"key":"ja"}`, `POST /consumers/bob/jwt {"key":"jb"}`)
	s.used("/jwts/ja", time.Hour)
	check("?bob@orders: is not known to use its jwt credential", addJWT)
	s.used("/jwts/jb", time.Hour)
	check("nobody", addJWT)

	check("?bob@orders: its key-auth credential expires 2096-10-02 07:06 UTC", `PATCH /consumers/bob/key-auth/b {"expires_at":4000000000}`)
	s.write(`PATCH /consumers/bob/key-auth/b {"expires_at":4000000000}`)
	check("", `PATCH /consumers/bob/key-auth/b {"expires_at":4000000060}`)
	check("?bob@orders: its key-auth credential expires 2096-10-02 07:05 UTC", `PATCH /consumers/bob/key-auth/b {"expires_at":3999999940}`)

	s.write(addJWT)
	delete(s.record.lastUses, s.idAt("/key-auths/b"))
	check("bob@orders: its jwt credential is changed", `PATCH /consumers/bob/jwt/jb {"algorithm":"HS512"}`)
}

// A consumer that uses two credentials may send the dropped one to this route, and the other elsewhere.
func TestLockoutByDroppedLogin(t *testing.T) {
	s := openShop(t)
	s.write(`POST /consumers/alice/jwt {"key":"ja"}`, `POST /consumers/bob/jwt {"key":"jb"}`, "DELETE /consumers/expelled")
	s.used("/jwts/ja", time.Hour)
	s.used("/jwts/jb", time.Hour)
	delete(s.record.lastUses, s.idAt("/key-auths/a"))

	const want = "?bob@orders: also uses its key-auth credential, which the route no longer accepts"
	const dropKeys = "DELETE /plugins/" + loginID
	if got := summarize(s.dryRun(dropKeys, `POST /routes/orders/plugins {"name":"jwt"}`)); got != want {
		t.Errorf("replacing the login gives %q, want %q", got, want)
	}

	s.write(
		`POST /consumers {"username":"nobody"}`, `POST /consumers/nobody/plugins {"name":"request-termination","config":{"status_code":401}}`,
		`PATCH /plugins/`+loginID+` {"config":{"anonymous":"nobody"}}`, `POST /routes/orders/plugins {"name":"jwt","config":{"anonymous":"nobody"}}`,
	)
	if got := summarize(s.dryRun(dropKeys)); got != want {
		t.Errorf("removing one of two logins gives %q, want %q", got, want)
	}
}

// The record may lack a caller, such as one that a file has renamed, so a review without callers must not read as an all-clear.
func TestLockoutWithoutCallersPromisesNothing(t *testing.T) {
	s := openShop(t)
	s.write("DELETE /consumers/bob", `POST /consumers {"username":"robert"}`, `POST /consumers/robert/key-auth {"key":"b"}`)

	r := s.dryRun(`PATCH /plugins/` + aclID + ` {"config":{"allow":["gold"]}}`)
	const want = "Calls are recorded since 2023-11-14 22:13 UTC; the last minute may be missing."
	if got := strings.Join(r.Lines(time.Now()), "\n"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The memberships are listed if the callers have a large share of them, and looked up otherwise.
func TestLockoutWithFewAndManyMemberships(t *testing.T) {
	for _, others := range []int{0, 50} {
		s := openShop(t)
		s.write(`POST /consumers/expelled/acls {"group":"gold"}`, `POST /consumers/alice/acls {"group":"a"}`, `POST /consumers/expelled/acls {"group":"e"}`,
			`PUT /consumer_groups/plan {}`, `POST /consumers/bob/consumer_groups {"group":"plan"}`)
		for i := range others {
			s.write(fmt.Sprintf(`PUT /consumers/c%d {}`, i), fmt.Sprintf(`POST /consumers/c%d/acls {"group":"a"}`, i),
				fmt.Sprintf(`POST /consumers/c%d/consumer_groups {"group":"plan"}`, i))
		}

		allow := func(groups string) string {
			return `PATCH /plugins/` + aclID + ` {"config":{"include_consumer_groups":true,"allow":[` + groups + `]}}`
		}
		for refused, change := range map[string][]string{
			"alice":    {allow(`"e","plan"`)},
			"bob":      {allow(`"gold"`)},
			"expelled": {allow(`"a"`), `POST /consumers/bob/acls {"group":"a"}`},
		} {
			if got, want := summarize(s.dryRun(change...)), refused+"@orders: not in the acl's groups"; got != want {
				t.Errorf("%s among %d others:\ngot  %q\nwant %q", change, others, got, want)
			}
		}
	}
}

func TestLockoutOfALargeImport(t *testing.T) {
	s := openShop(t)
	var consumers []string
	for i := range 20_001 {
		consumers = append(consumers, fmt.Sprintf(`{"username":"c%d"}`, i))
	}
	consumers[0] = `{"username":"first","acls":[{"group":"g"}]}`
	consumers[20_000] = `{"username":"last","acls":[{"group":"g"}]}`
	document := `POST /config?merge=1&dry_run=1 {"_format_version":"3.0","consumers":[` + strings.Join(consumers, ",") + `]`

	if r := s.preview(s.root, document+"}"); r != nil {
		t.Errorf("with only new consumers: got %+v, want no report", r)
	}

	const closing = `,"plugins":[{"name":"request-termination"}]}`
	if r := s.preview(s.root, document+closing); r == nil || r.Unavailable == nil {
		t.Errorf("with a new guard: got %+v, want it to be unavailable", r)
	}
	s.record.coverage.Since = 0
	if r := s.preview(s.root, document+closing); r != nil {
		t.Errorf("without a record: got %+v, want no report", r)
	}
}
