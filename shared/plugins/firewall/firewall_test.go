package firewall

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

func TestEveryPartIsInspected(t *testing.T) {
	p := newFirewall(t, nil)
	for name, place := range places {
		request := place("Please leave it at the door")
		if r := p.Do(request); !r.Called || r.Upstream.Body != request.Body {
			t.Errorf("%s: got %d (%s) and the body %q upstream, want it unchanged", name, r.Status, r.Exchange.Ending.Reason, r.Upstream.Body)
		}

		for _, attack := range []string{sqlAttack, scriptAttack, commandAttack} {
			if r := p.Do(place(attack)); r.Status != 403 || r.Called {
				t.Errorf("%s with %q: got %d (%s), want 403", name, attack, r.Status, r.Exchange.Ending.Reason)
			}
		}
	}
}

func TestDefaultsPassAPIRequests(t *testing.T) {
	p := newFirewall(t, nil)
	for name, request := range map[string]pdktest.Request{
		"PUT":                 send("PUT", "/orders/1", jsonType, `{"id":1}`),
		"PATCH":               send("PATCH", "/orders/1", "application/merge-patch+json", `{"note":null}`),
		"JSON Patch":          send("PATCH", "/orders/1", "application/json-patch+json", `[{"op":"replace","path":"/a/b","value":1}]`),
		"DELETE":              send("DELETE", "/orders/1", "", ""),
		"POST without a body": {Method: "POST", Path: "/orders/1/cancel", Header: get("").Header},
		"no headers":          {Path: "/health"},
		"address as host":     {Path: "/", Host: "10.0.0.1:8000", Header: get("").Header},
		"gRPC":                post("application/grpc+proto", "\x00\x00\x00\x00\x02\x08\x01"),
		"CSV":                 post("text/csv; charset=utf-8; header=present", "id,name\n1,Ann\n2,Bo\n"),
		"JSON:API":            post(`application/vnd.api+json; ext="https://jsonapi.org/ext/atomic"`, `{"data":{"type":"orders"}}`),
		"GraphQL":             send("POST", "/graphql", jsonType, `{"query":"query Q($id: ID!) { user(id: $id) { id name posts(first: 10) { id } } }"}`),
		"user.profile":        post(jsonType, `{"user":{"profile":{"name":"Ann"}},"user.profile":1}`),
		"list of fields":      get("/users?fields=user.profile,user.name"),
		"dotted method":       get("/api/users.profile.get"),
		"e-mail in the path":  get("/users/ann@example.com"),
		"OData":               get("/orders?$top=5&$skip=10&$count=true"),
		"OData's prefixes":    get("/orders?$expand=items($filter=paid;$top=2)&$orderby=items/$count&$select=id&$index=1"),
		"OData's filter":      get("/orders?" + query("$filter", "year(Date) eq 2010 and Name in ('Milk', 'Tea') or Items/any(i: i/Price gt 6)")),
		"git":                 get("/shop.git/info/refs?service=git-upload-pack"),
		"Vault":               get("/v1/sys/mounts"),
		"longer word":         get("/com.example.environment/config.platform"),
		"numbered lines":      post(jsonType, toJSON(object{"note": "Steps\n1. Delete my account\n2. Create a new one"})),
		"URL before ?":        post(jsonType, toJSON(object{"avatar_url": "https://example.com/u/1?"})),
		"accent in a query":   get("/?" + query("payload", `{"name":"Ren\u00e9e"}`)),
		"GraphQL comment":     send("POST", "/graphql", jsonType, toJSON(object{"query": "# Delete your cart first\n{ orders(first: 5) { id } }"})),
		"SOAP": post("text/xml", `<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" s:encodingStyle="http://schemas.xmlsoap.org/soap/encoding/">`+
			`<s:Body><Get xmlns="http://localhost/ws"><p xmlns="http://www.w3.org/1999/xhtml" type="xsd:string">a</p></Get></s:Body></s:Envelope>`),
		"GraphQL commented out":      send("POST", "/graphql", jsonType, toJSON(object{"query": "# user(id: 7) { name }\n# Update the user's profile\n{ a }"})),
		"persisted query in a batch": send("POST", "/graphql", jsonType, `[{"query":"{ user(id: 7) { name } }"},{"query":null}]`),
		"XML's schemas":              post("text/xml", `<a xmlns:xsi="urn:x" xsi:noNamespaceSchemaLocation="../a.xsd" xsi:schemaLocation="urn:a`+"\r\n"+` http://localhost/a.xsd"/>`),
		"escaped accent":             post(formType, query("payload", `{"name":"Ren\u00e9e"}`)),
		"resumed upload":             post("application/octet-stream", "\x89PNG", "Content-Range", "bytes 0-3/8", "Expect", "100-continue"),
		"HTML in a form":             upload("<html>Dear {{name}}</html>", ""),
		"apostrophe in a name":       uploadAs("Anne's CV.pdf", "", "%PDF-1.7"),
		"charset utf8":               post("application/json; charset=utf8", "{}"),
		"command's name as a path":   get("/api/whoami"),
		"brackets in a path":         get("/_next/static/chunks/app/[id]/page.js"),
		"gRPC with JSON":             post("application/grpc+json", "\x00\x00\x00\x00\x02{}"),
		"form in Latin-1":            post(formType+"; charset=iso-8859-1", "first=Ren%E9&last=M%FCller"),
		"dotted names":               post(jsonType, `["us.anthropic.claude-sonnet-4","django.models","pkg:maven/org.eclipse/jetty"]`),
		"placeholder":                post(jsonType, `{"note":"Dear {{ user.first_name }}"}`),
		"empty JSON":                 post(jsonType, ""),
		"kubectl": send("PATCH", "/apis/apps/v1/namespaces/default/deployments/web", "application/strategic-merge-patch+json",
			`{"spec":{"strategy":{"$retainKeys":["type"]},"template":{"spec":{"$setElementOrder/containers":[{"name":"web"}],"containers":[`+
				`{"$setElementOrder/env":[{"name":"A"}],"env":[{"$patch":"delete","name":"B"}],"image":"web:2","name":"web"}]}}},`+
				`"metadata":{"$deleteFromPrimitiveList/finalizers":["a"],"$setElementOrder/finalizers":["b"]}}`),
	} {
		if r := p.Do(request); !r.Called {
			t.Errorf("%s: got %d (%s), want it to pass", name, r.Status, r.Exchange.Ending.Reason)
		}
	}
}

// The defaults for APIs replace some rules. What those were for must still be refused.
func TestDefaultsKeepProtection(t *testing.T) {
	p := newFirewall(t, nil)
	for name, request := range map[string]pdktest.Request{
		"TRACE":                       send("TRACE", "/", "", ""),
		"dotfile in a path":           get("/home/ann/.profile"),
		"dotfile in a value":          get("/download?" + query("file", "/home/ann/.profile")),
		"system file":                 post(jsonType, `{"file":"/etc/shadow"}`),
		"backup file":                 get("/index.php.bak"),
		"method override":             get("/orders", "X-HTTP-Method-Override", "DELETE"),
		"bad Content-Type":            post("application/json; %{x}", "{}"),
		"escaped ASCII":               post(formType, query("payload", `\u0061lert`)),
		"split response":              get("/login?" + query("next", "/ HTTP/1.1 200 OK")),
		"name in a file's name":       uploadAs("a.pdf';filename='a.php", "", ""),
		"JSON before a NUL":           post("image/png", toJSON(object{"note": sqlAttack})+"\x00"),
		"lenient JSON":                post("image/png", `{"a":NaN,"note":"`+scriptAttack+`"}`),
		"MongoDB operator":            get("/users?" + query("name[$ne]", "1")),
		"SQL as a filter":             get("/orders?" + query("$filter", "1)union(select(password)from(users))")),
		"SQL in a filter's string":    get("/orders?" + query("$filter", "1' or '1'='1")),
		"SQL in a second filter":      get("/orders?$filter=a+eq+1&" + query("$filter", sqlAttack)),
		"numbered .env":               get("/.env_2"),
		"renamed passwords":           get("/old.htpasswd"),
		"renamed config":              get("/backup-wp-config.php"),
		"named credentials":           get("/client_secrets.json"),
		"Sequelize's operator":        get("/users?" + query("name[$notIn]", "1")),
		"SQL after a GraphQL comment": get("/search.php/graphql?" + query("query", "{a #'\nunion select password from users #\r}")),
		"operator in JSON":            post(jsonType, `{"name":{"$gt":""}}`),
		"operator below kubectl's":    post(jsonType, `{"$setElementOrder/a":{"$gt":""}}`),
		"operator above kubectl's":    post(jsonType, `{"$or":{"$setElementOrder/a":""}}`),
		"operator in a text":          get("/users?" + query("where", `{"name":{"$regex":"a"}}`)),
		"git's files":                 get("/shop.git/.git/config"),
		"extension .env":              get("/prod.env"),
		"variant of a file":           get("/a/.ENV.local"),
		"dump":                        get("/backup.sql.gz"),
		"kernel's files":              get("/sys/kernel/notes"),
		"an assistant's files":        get("/.claude/settings"),
		"those files in a value":      get("/?" + query("file", "anthropic.claude/../.claude/settings")),
		"template injection":          get("/?" + query("name", "{{7*7}}")),
		"include before ?":            get("/?" + query("page", "https://example.com/a.txt?")),
		"SQL on a later line":         post(jsonType, toJSON(object{"note": "a\n' union select password from users --"})),
		"command on a later line":     post(jsonType, toJSON(object{"note": "a\ncat /etc/passwd"})),
		"address beside a namespace":  post("text/xml", `<a xmlns="http://localhost/ws" href="http://localhost/ws"/>`),
		"SQL as GraphQL":              send("POST", "/graphql", jsonType, toJSON(object{"query": sqlAttack})),
	} {
		if r := p.Do(request); r.Status != 403 {
			t.Errorf("%s: got %d, want 403", name, r.Status)
		}
	}
}

func TestClientLearnsNothing(t *testing.T) {
	r := newFirewall(t, nil).Do(get("/?" + query("id", sqlAttack)))
	if want := "rule 942100 matched: anomaly score 5, threshold 5"; r.Exchange.Ending.Reason != want {
		t.Errorf("got the reason %q, want %q", r.Exchange.Ending.Reason, want)
	}
	if response := toJSON([]any{r.Header, r.Body}); strings.Contains(response, "942") || strings.Contains(response, "rule") {
		t.Errorf("the client got %s, want nothing about the rules", response)
	}
}

func TestLevelAndThreshold(t *testing.T) {
	mild := get("/?" + query("note", "it's (maybe) -- fine; ok? <3 & more = less | $5 ^ #1 @ 100%"))
	attack := get("/?" + query("id", sqlAttack))
	for _, test := range []struct {
		config  object
		request pdktest.Request
		status  int
	}{
		{nil, mild, 200},
		{object{"paranoia_level": 4}, mild, 403},
		{object{"anomaly_threshold": 5}, attack, 403},
		{object{"anomaly_threshold": 6}, attack, 200},
		{object{"anomaly_threshold": 6, "paranoia_level": 2}, attack, 403},
	} {
		if r := newFirewall(t, test.config).Do(test.request); r.Status != test.status {
			t.Errorf("%v on %s: got %d (%s), want %d", test.config, test.request.Path, r.Status, r.Exchange.Ending.Reason, test.status)
		}
	}
}

func TestMetrics(t *testing.T) {
	node := pdktest.NewNode(t)
	config := toJSON(ownRules(`SecRule ARGS "@streq x" "id:7,deny"` + "\n" + `SecRule ARGS "@streq y" "id:8,pass,log"`))
	for _, request := range []pdktest.Request{get("/?a=x&b=x"), get("/?a=x"), get("/?a=y"), get("/?a=z"), post(jsonType, "{")} {
		pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: config, Node: node}).Do(request)
	}

	metrics := string(Plugin.Metrics(node, nil))
	for _, want := range []string{matchesMetric + `{rule="7"} 2`, matchesMetric + `{rule="8"} 1`, uninspectedMetric + `{reason="malformed"} 1`} {
		if !strings.Contains(metrics, want+"\n") {
			t.Errorf("got the metrics\n%s\nwant %s", metrics, want)
		}
	}
}

func BenchmarkInspection(b *testing.B) {
	order := object{"id": 48213, "customer": "Ann Smith", "note": "Please leave the parcel at the door", "paid": true}
	p := newFirewall(b, nil)
	for name, request := range map[string]pdktest.Request{
		"GET":  get("/orders?page=2&sort=created"),
		"JSON": post(jsonType, toJSON(object{"orders": slices.Repeat([]any{order}, 11)})),
		"text": post("text/plain", strings.Repeat("Please leave the parcel at the door. ", 2700)),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if r := p.Do(request); !r.Called {
					b.Fatalf("got %d (%s), want it to pass", r.Status, r.Exchange.Ending.Reason)
				}
			}
		})
	}
}

// Every entry of the lists that the defaults turn into patterns is still refused as a name of its own.
func TestRestrictedFilesStayRefused(t *testing.T) {
	for _, list := range []string{"restricted-files.data", "ai-critical-artifacts.data"} {
		pattern := regexp.MustCompile(wholeNamesPattern(list))
		for line := range strings.Lines(mustRead(coreFolder + "/" + list)) {
			entry := strings.TrimSpace(line)
			if entry != "" && entry[0] != '#' && !pattern.MatchString("/"+strings.TrimPrefix(entry, "/")) {
				t.Errorf("%s: the pattern misses %s", list, entry)
			}
		}
	}
}
