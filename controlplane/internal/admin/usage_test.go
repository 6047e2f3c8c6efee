package admin_test

import (
	"net/http/httptest"
	"strings"
	"testing"
	"uuid"
)

func TestNoEndpointNamesDeniedConsumers(t *testing.T) {
	consumer := uuid.New()
	id := consumer.String()
	g := newTenants(t, withUsage(t, consumer))
	g.seed("", id, "s3cr3t")
	g.wantStatus(200, g.root, "PATCH /consumers/"+id+` {"username":"private-name","custom_id":"private-id"}`)
	g.wantStatus(201, g.root, `POST /consumer_groups/g/consumers {"consumer":"private-name"}`)
	deny := func(endpoint string) string { return `"endpoint":"` + endpoint + `","actions":"read","negative":true` }
	denied := g.createUser("denied", allowAllRule, deny("/consumers"), deny("/consumers/*"))
	for pattern := range g.api.Areas() {
		for _, query := range []string{"", "?expand=names", "?tags=seeded", "?search=private"} {
			for _, accept := range []string{"application/json", "text/csv"} {
				path := pathParameter.ReplaceAllString(pattern, id) + query
				r := httptest.NewRequestWithContext(t.Context(), "GET", path, strings.NewReader(""))
				r.Header.Set("Kong-Admin-Token", denied)
				r.Header.Set("Accept", accept)
				w := httptest.NewRecorder()
				g.api.ServeHTTP(w, r)
				(&response{t: t, request: path, body: w.Body.String()}).wantAbsent("private-")
			}
		}
	}
	g.wantStatus(200, denied, "GET /usage").wantBody(id)
	g.wantStatus(403, denied, "GET /consumer_groups/g/consumers?search=p")

	for name, rule := range map[string]string{"list": deny("/consumers"), "one": deny("/consumers/private-name")} {
		g.wantStatus(200, g.createUser(name, allowAllRule, rule), "GET /usage").wantBody(id).wantAbsent("private-")
	}
	g.wantStatus(200, "list", "GET /consumers/"+id).wantBody("private-name")
	g.wantStatus(200, g.createUser("row", allowAllRule, deny("/consumers"), deny("/consumers/private-name/usage")), "GET /usage").wantAbsent(id)
	billing := g.createUser("billing", `"endpoint":"/usage","actions":"read"`, `"endpoint":"/consumers/*/usage","actions":"read"`, deny("/services"))
	g.wantStatus(200, billing, "GET /usage").wantBody("private-name").wantBody("private-id")
}

func TestUsageHasEveryRowAndOnlyReadableNames(t *testing.T) {
	alice, bob := uuid.New(), uuid.New()
	g := newTenants(t, withUsage(t, alice, bob))
	g.wantStatus(200, g.root, "PUT /consumers/"+alice.String()+` {"username":"alice","custom_id":"alice-7"}`)
	g.wantStatus(200, g.root, "PUT /consumers/"+bob.String()+` {"username":"robert"}`)
	g.wantStatus(201, g.root, `POST /workspaces {"name":"elsewhere"}`)

	allow := func(endpoint string) string { return `"endpoint":"` + endpoint + `","actions":"read"` }
	deny := func(endpoint string) string { return allow(endpoint) + `,"negative":true` }
	for role, test := range map[string]struct {
		rules []string
		want  string
	}{
		"only-usage":      {nil, "A B"},
		"reads-consumers": {[]string{allow("/consumers/*")}, "A alice B robert"},
		"reads-bob":       {[]string{allow("/consumers/" + bob.String())}, "A B robert"},
		"reads-all-usage": {[]string{allow("/consumers/*/usage")}, "A alice B robert"},
		"picks-alice":     {[]string{allow("/consumers/" + alice.String() + "/usage")}, "A alice"},
		"picks-by-name":   {[]string{allow("/consumers/robert/usage")}, "B robert"},
		"picks-elsewhere": {[]string{allow("/consumers/x/usage") + `,"workspace":"elsewhere"`}, "A B"},
		"reads-elsewhere": {[]string{allow("/consumers/*") + `,"workspace":"elsewhere"`}, "A B"},
		"resets-alice":    {[]string{`"endpoint":"/consumers/alice/usage","actions":"delete"`}, "A B"},
		"denied-bob":      {[]string{deny("/consumers/robert/usage")}, "A"},
		"denied-all":      {[]string{deny("/consumers/*/usage")}, ""},
	} {
		g.createUser(role, append(test.rules, allow("/usage"))...)
		for _, request := range [][2]string{{"/usage", "application/json"}, {"/usage", "text/csv"}, {"/default/usage?size=5", "text/csv"}} {
			r := httptest.NewRequestWithContext(t.Context(), "GET", request[0], strings.NewReader(""))
			r.Header.Set("Kong-Admin-Token", role)
			r.Header.Set("Accept", request[1])
			w := httptest.NewRecorder()
			g.api.ServeHTTP(w, r)

			body := strings.NewReplacer(alice.String(), "<A>", bob.String(), "<B>").Replace(w.Body.String())
			var shown []string
			for _, text := range []string{"<A>", "alice", "<B>", "robert"} {
				if strings.Contains(body, text) {
					shown = append(shown, strings.Trim(text, "<>"))
				}
			}
			if got := strings.Join(shown, " "); w.Code != 200 || got != test.want {
				t.Errorf("%s gets %d with %q from %v, want 200 with %q", role, w.Code, got, request, test.want)
			}
		}
	}

	g.wantStatus(403, "only-usage", "GET /elsewhere/usage", "GET /consumers/alice/usage", "GET /consumers/nobody/usage")
	g.wantStatus(400, "only-usage", "GET /usage?username=alice", "GET /usage?consumer=alice")
	g.wantStatus(200, "only-usage", "GET /usage?search=alice").wantBody(`"data":[]`).wantBody(`"consumers":0`) // it cannot probe for names

	g.wantStatus(204, g.root, "DELETE /consumers/robert")
	g.wantStatus(200, "only-usage", "GET /usage").wantBody(bob.String()).wantAbsent("robert")
	g.wantStatus(200, "picks-by-name", "GET /usage").wantAbsent(bob.String()) // the name may be another's now
}
