package firewall

import (
	"cmp"
	"encoding/json"
	"math/rand/v2"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

func TestExclusions(t *testing.T) {
	inJSON := func(value object) pdktest.Request { return post(jsonType, toJSON(value)) }
	for _, test := range []struct {
		exclusion       object
		passed, refused pdktest.Request
	}{
		{object{"rule": 942100}, get("/?" + query("id", sqlAttack)), get("/?" + query("id", scriptAttack))},
		{object{"tag": "attack-xss"}, get("/?" + query("id", scriptAttack)), get("/?" + query("id", sqlAttack))},
		{object{"argument": "id"}, get("/?" + query("ID", scriptAttack)), get("/?" + query("id2", scriptAttack))},
		{object{"rule": 942100, "argument": "id"}, post(formType, query("id", sqlAttack)), post(formType, query("id", scriptAttack))},
		{object{"argument": "a[0]"}, get("/?" + query("a[0]", sqlAttack)), get("/?" + query("a0", sqlAttack))},
		{object{"argument": "json.*.html"}, inJSON(object{"a": object{"html": scriptAttack}}), inJSON(object{"a": object{"text": scriptAttack}})},
		{object{"cookie": "id"}, get("/", "Cookie", "id="+sqlAttack), get("/?" + query("id", sqlAttack))},
		{object{"header": "referer"}, get("/", "Referer", scriptAttack), get("/", "Cookie", "referer="+scriptAttack)},
	} {
		if r := newFirewall(t, nil).Do(test.passed); r.Called {
			t.Errorf("%v: the request passes without it", test.exclusion)
		}

		p := newFirewall(t, object{"exclusions": []object{test.exclusion}})
		if r := p.Do(test.passed); !r.Called {
			t.Errorf("%v: got %d (%s), want the request to pass", test.exclusion, r.Status, r.Exchange.Ending.Reason)
		}
		if r := p.Do(test.refused); r.Called {
			t.Errorf("%v: another request passed too", test.exclusion)
		}
	}
}

// An exclusion hides the same values whether it matches few names or many, in the query and in the body.
func TestExclusionsMatchTheirPatterns(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	draw := func(letters string) string {
		word := make([]byte, 1+random.IntN(4))
		for i := range word {
			word[i] = letters[random.IntN(len(letters))]
		}
		return string(word)
	}

	for range 300 {
		pattern, name := draw("aB.**"), draw("aAb.")
		p := newFirewall(t, withLimits(object{"max_values": 1000, "max_body_size": 10_000, "exclusions": []object{{"argument": "x*"}, {"argument": pattern}}}))
		isHidden, _ := path.Match(strings.ToLower(pattern), strings.ToLower(name))

		for _, others := range []int{0, 64} {
			values := url.Values{name: {"forbidden"}}
			for i := range others {
				values.Set("x"+strconv.Itoa(i), "forbidden")
			}

			for _, request := range []pdktest.Request{get("/?" + values.Encode()), post(formType, values.Encode())} {
				if r := p.Do(request); r.Called != isHidden {
					t.Errorf("%q on %q beside %d names in a %s: got %d", pattern, name, others, cmp.Or(request.Method, "GET"), r.Status)
				}
			}
		}
	}
}

func TestWrongExclusions(t *testing.T) {
	p, err := assemble(ruleSource{core: true})
	if err != nil {
		t.Fatal(err)
	}

	for e, want := range map[exclusion]string{
		{}:                                 "expected a rule, tag, argument, header, cookie or path",
		{Rule: 942100, Tag: "attack-sqli"}: "expected only one of rule and tag",
		{Argument: "a", Cookie: "a"}:       "expected only one of argument, header and cookie",
		{Rule: 1}:                          "no rule has this ID or tag",
		{Tag: "attack-sql"}:                "no rule has this ID or tag",
	} {
		if _, err := resolveExclusions([]exclusion{{Rule: 942100}, e}, p, true); err == nil || err.Error() != "entry 2: "+want {
			t.Errorf("%+v: got %v, want entry 2 and %q", e, err, want)
		}
	}

	if _, err := resolveExclusions([]exclusion{{Rule: 1}}, p, false); err != nil {
		t.Errorf("a node refuses the exclusion of a rule that is gone: %v", err)
	}
}

// The exclusions that a refusal shows make the request pass, and quote none of its values.
func TestShownExclusionsWork(t *testing.T) {
	const secret = "s3cr3tT0k3n9"
	var requests []pdktest.Request
	for _, attack := range []string{sqlAttack, scriptAttack, commandAttack} {
		for _, place := range places {
			requests = append(requests, place(attack+" "+secret))
		}
		requests = append(requests,
			get("/?"+query(attack+secret, "1")),
			get("/", "Referer", attack+secret),
			post(jsonType, toJSON(object{"keys": object{secret: attack}})),
			post(jsonType, toJSON(object{"list": []string{attack, "", attack}})),
		)
	}
	requests = append(requests, send("TRACE", "/", "", ""), get("/"+secret+"/.git/config"), get("/", "Proxy", secret), get("/?next=HTTP/1.1"))

	for _, request := range requests {
		refusal := newFirewall(t, nil).Do(request).Exchange
		if shown := toJSON([]any{refusal.RuleMatches(), refusal.Ending}); strings.Contains(strings.ToLower(shown), strings.ToLower(secret)) {
			t.Errorf("%+v: the operator sees %s", request, shown)
		}

		exclusions := []json.RawMessage{}
		for _, match := range refusal.RuleMatches() {
			exclusions = append(exclusions, match.Exclusion)
		}
		if slices.ContainsFunc(exclusions, func(e json.RawMessage) bool { return e == nil }) {
			if !strings.Contains(request.Body+request.Path, secret+`"`) && !strings.HasSuffix(request.Path, secret+"=1") {
				t.Errorf("%+v: got %s, want an exclusion for each match", request, toJSON(refusal.RuleMatches()))
			}
			continue // the secret is the name
		}
		if r := newFirewall(t, object{"exclusions": exclusions}).Do(request); !r.Called {
			t.Errorf("%+v with %s: got %d (%s), want it to pass", request, exclusions, r.Status, r.Exchange.Ending.Reason)
		}
	}
}

func TestSafeName(t *testing.T) {
	// A leading ! marks a result that is too wide to offer.
	for name, want := range map[string]string{
		"json.shippingAddress.line1":           "",
		"json.Messages.HTMLPart":               "",
		"json.bodyHTMLText":                    "",
		"json.s3Key.base64Data":                "",
		"json.本文":                              "",
		"json.顧客ID":                            "",
		"json.संदेश":                           "",
		"json.текстСообщения":                  "",
		"X-Forwarded-For":                      "",
		"userIDs":                              "",
		"oauth2token":                          "",
		"first name":                           "",
		"größe":                                "",
		"$filter":                              "",
		"_ga_X1Y2Z3":                           "_ga_*",
		"json.items.12.note":                   "json.items.*.note",
		"json.tags.3":                          "json.tags.*",
		"items[3][note]":                       "items[*][note]",
		"items[a1b2c3][note]":                  "items[*[note]",
		"json.users.ann@example.com.note":      "json.users.*.note",
		"json.users.a1b2c3":                    "!json.users.*",
		"json.7":                               "!json.*",
		`{"note":"hi"}`:                        "!*",
		"eyJhbGciOiJIUzI1NiJ9.e30.a1b2c3":      "!*",
		"550e8400-e29b-41d4-a716-446655440000": "!*",
		"":                                     "!*",
		strings.Repeat("abc.", 100):            "!" + strings.Repeat("abc.", 32) + "*",
	} {
		got, isNarrow := safeName(name)
		if !isNarrow {
			got = "!" + got
		}
		if want = cmp.Or(want, name); got != want {
			t.Errorf("safeName(%q) = %q, want %q", name, got, want)
		}
	}
}

// What is shown of a name or a path matches it, and has hardly any of a random token.
func TestSafeNamesMatchAndHideTokens(t *testing.T) {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
	random := rand.New(rand.NewPCG(5, 6))
	shown := 0

	for range 2000 {
		token := make([]byte, 20+random.IntN(20))
		for i := range token {
			token[i] = letters[random.IntN(len(letters))]
		}
		parts := []string{"json", "items", "7", string(token), "HTMLPart"}
		random.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })

		name := strings.Join(parts, ".")
		path := "/" + strings.Join(parts, "/")
		safe, _ := safeName(name)
		safeURL, _ := safePath(path)
		if !newWildcard(safe).matches(name) || !newWildcard(safeURL).matches(path) {
			t.Errorf("%q and %q do not match %q and %q", safe, safeURL, name, path)
		}
		if strings.Contains(safe+safeURL, string(token)) {
			shown++
		}
	}

	if shown > 10 {
		t.Errorf("%d of 2,000 tokens are shown, want at most 10", shown)
	}
}

func TestOfferedExclusions(t *testing.T) {
	for _, test := range []struct {
		request         pdktest.Request
		first, ruleOnly string
	}{
		{
			post(jsonType, toJSON(object{"HTMLPart": scriptAttack})),
			`{"rule":941100,"argument":"json.HTMLPart"}`, `{"rule":941100,"argument":"json.HTMLPart"}`,
		},
		{get("/?" + query("q", "tea; sleep well")), `{"tag":"language-shell","argument":"q"}`, `{"rule":932235,"argument":"q"}`},
		{get("/", "Cookie", "id="+sqlAttack), `{"rule":942100,"cookie":"id"}`, ""},
		{get("/files/17/app.log"), `{"rule":920440,"path":"/files/*/app.log"}`, ""},
		{send("PROPFIND", "/dav/", "", ""), `{"rule":911100,"path":"/dav/"}`, ""},
		{post("text/xml", `<a n="`+sqlAttack+`"/>`), `{"rule":942100,"path":"/orders"}`, ""},
		{post(jsonType, toJSON(object{"x1y2z3": sqlAttack})), "", ""},
		{send("PROPFIND", "/17", "", ""), "", ""},
	} {
		matches := newFirewall(t, nil).Do(test.request).Exchange.RuleMatches()
		if len(matches) == 0 || string(matches[0].Exclusion) != test.first || string(matches[0].RuleExclusion) != test.ruleOnly {
			t.Errorf("%+v: got %s, want first %s and %s", test.request, toJSON(matches), test.first, test.ruleOnly)
		}
	}
}

func TestExclusionsOfPaths(t *testing.T) {
	p := newFirewall(t, object{"exclusions": []object{
		{"rule": 920440, "path": "/logs/*"}, {"path": "/raw/*"}, {"tag": "attack-sqli", "argument": "q", "path": "/my notes"},
	}})
	attack := "?" + query("q", sqlAttack)

	for target, passes := range map[string]bool{
		"/logs/app.log": true, "//%6Cogs/a/app.log": true, "/app.log": false, "/LOGS/app.log": false, "/logs/a" + attack: false,
		"/my%20notes" + attack: true, "/my%20notes/1" + attack: false, "/my%20notes?" + query("r", sqlAttack): false,
		"/raw/a" + attack: true, "/raw/../a" + attack: false, "/raw/..%2Fa" + attack: false, "/raw/..;/a" + attack: false, "/raw/..%5Ca" + attack: false,
	} {
		if r := p.Do(get(target)); r.Called != passes {
			t.Errorf("%s: got %d (%s), want it to pass: %t", target, r.Status, r.Exchange.Ending.Reason, passes)
		}
	}
}
