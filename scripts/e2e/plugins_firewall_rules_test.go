package e2e

import "strings"

// operatorRules uses the common variables, operators, transformations and actions, without the Core Rule Set.
const operatorRules = `
SecRule REQUEST_HEADERS:X-Partner "@streq trusted" "id:1,phase:1,allow"
SecRule REQUEST_FILENAME "@beginsWith /internal" "id:2,phase:1,t:lowercase,deny,status:403"
SecRule ARGS_GET:limit "@gt 100" "id:3,phase:1,deny,status:422"
SecRule REQUEST_HEADERS:User-Agent "@pm crawler spider" "id:4,phase:1,deny,status:403"
SecRule REQUEST_METHOD "@streq DELETE" "id:5,phase:1,deny,status:403,chain"
  SecRule &REQUEST_HEADERS:X-Reason "@eq 0" "t:none"
SecRule REQUEST_COOKIES:role "@contains admin" "id:6,phase:1,t:base64Decode,deny,status:403"
SecRule ARGS:json.user.role "@rx ^admin$" "id:7,phase:2,deny,status:403"
SecRule ARGS:/^tag_/|!ARGS:tag_free "@rx [^a-z]" "id:8,phase:2,deny,status:403"
SecRule ARGS:word "@rx ^spam" "id:9,phase:2,pass,setvar:tx.spam=+1"
SecRule TX:spam "@ge 2" "id:10,phase:2,deny,status:403"
SecRule REQUEST_HEADERS:X-Local "@streq yes" "id:11,phase:1,deny,status:403,chain"
  SecRule REMOTE_ADDR "@ipMatch 127.0.0.0/8" "t:none"
SecRule ARGS:version "@rx ^v(\d+)$" "id:12,phase:1,capture,deny,status:403,chain"
  SecRule TX:1 "@lt 2" "t:none"
SecRule REQUEST_FILENAME "@streq /export" "id:13,phase:1,pass,ctl:ruleRemoveById=8"
SecRule REQUEST_FILENAME "@streq /health" "id:14,phase:1,pass,ctl:ruleEngine=Off"
SecRule REQUEST_FILENAME "@streq /old" "id:15,phase:1,redirect:https://example.com/new"
SecRule ARGS:mode "@streq plain" "id:16,phase:2,deny"
SecRule ARGS:/^json\.items\..*\.note$/ "@streq first" "id:17,phase:2,deny,status:403"
SecRule ARGS:json.items.0.note "@streq second" "id:18,phase:2,deny,status:403"
SecRule REQUEST_BODY "@contains forbidden" "id:19,phase:2,deny,status:403"
SecRule XML:/* "@contains secret" "id:20,phase:2,deny,status:403"
SecRule FILES "@endsWith .exe" "id:21,phase:2,deny,status:403"
SecRule REQUEST_FILENAME "@endsWith .tmp" "id:22,phase:1,deny,status:403"
SecRule ARGS:lines "@rx ^a\r\nb$" "id:23,phase:2,deny,status:403"
SecRule ARGS:preview "@streq 1" "id:24,phase:2,pass,skipAfter:END"
SecRule ARGS:state "@streq draft" "id:25,phase:2,deny,status:403"
SecMarker END
`

func operatorRuleRequests() []firewallRequest {
	return []firewallRequest{
		firewallGet("no rule", 200, "/v1/orders?limit=100&tag_a=blue&tag_free=1&word=spam&version=v2"),
		firewallGet("path", 403, "/Internal/jobs"),
		firewallGet("encoded path", 403, "/%69nternal/jobs"),
		firewallGet("path with dot segments", 200, "/v1/../internal/jobs"),
		firewallGet("end of path", 403, "/v1/a.tmp"),
		firewallGet("end of path after %3F", 0, "/v1/a%3Fb.tmp"),
		firewallGet("allow", 200, "/internal/jobs?tag_a=1", "X-Partner", "trusted"),
		firewallGet("status", 422, "/v1/orders?limit=101"),
		firewallGet("name in upper case", 422, "/v1/orders?LIMIT=101"),
		firewallGet("phrase", 403, "/v1/orders", "User-Agent", "Big-Spider/2"),
		firewallGet("whole chain", 403, "/v1/orders/7").withMethod("DELETE"),
		firewallGet("half a chain", 200, "/v1/orders/7", "X-Reason", "duplicate").withMethod("DELETE"),
		firewallGet("Base64", 403, "/v1/orders", "Cookie", "role=YWRtaW4="),
		firewallGet("pattern of names", 403, "/v1/orders?tag_a=1"),
		firewallGet("counter", 403, "/v1/orders?word=spam1&word=spam2"),
		firewallGet("address", 403, "/v1/orders", "X-Local", "yes"),
		firewallGet("capture", 403, "/v1/orders?version=v1"),
		firewallGet("rule removed", 200, "/export?tag_a=1"),
		firewallGet("engine off", 200, "/health?tag_a=1"),
		firewallGet("redirect", 302, "/old"),
		firewallGet("default status", 403, "/v1/orders?mode=plain"),
		firewallGet("not skipped", 403, "/v1/orders?state=draft"),
		firewallGet("skipped", 200, "/v1/orders?state=draft&preview=1"),
		firewallPost("member", 403, jsonMedia, `{"user":{"role":"admin"}}`),
		firewallPost("any element", 403, jsonMedia, jsonNote("first")),
		firewallPost("element named 0", 200, jsonMedia, jsonNote("second")),
		firewallPost("raw form", 403, formMedia, "note=forbidden"),
		firewallPost("raw JSON", 403, jsonMedia, jsonNote("forbidden")),
		firewallPost("raw text", 403, "text/plain", "forbidden"),
		firewallPost("XML text", 403, xmlMedia, "<order><note>secret</note></order>"),
		firewallPost("two lines in a form", 403, formMedia, "lines=a%0D%0Ab"),
		firewallPost("two lines in a part", 0, multipartMedia, fieldPart("lines", "a\r\nb")+lastBoundary),
		firewallPost("file name", 403, multipartMedia, filePart("setup.exe", "a")+lastBoundary),
	}
}

// The two halves of an operator's tuning in SecLang, which go before and after the Core Rule Set.
const (
	tuningBefore = `
SecRule REQUEST_FILENAME "@beginsWith /v1/pages" "id:1,phase:1,pass,nolog,ctl:ruleRemoveTargetByTag=attack-xss;ARGS:html"
SecRule ARGS:coupon "@streq stolen" "id:2,phase:2,pass,setvar:tx.inbound_anomaly_score_pl1=+5"
`
	tuningAfter = `
SecRuleRemoveById 920440
SecRuleUpdateTargetById 942100 "!ARGS:condition"
`
)

// firewallExclusions has each kind of exclusion, and exclusionsInSecLang says the same to ModSecurity.
var firewallExclusions = []object{
	{"rule": 913100},
	{"tag": "attack-rfi"},
	{"rule": 942100, "argument": "where"},
	{"tag": "attack-xss", "argument": "json.items.*.note"},
	{"tag": "attack-xss", "cookie": "draft"},
	{"tag": "attack-xss", "header": "Referer"},
}

const exclusionsInSecLang = `
SecRuleRemoveById 913100
SecRuleRemoveByTag attack-rfi
SecRuleUpdateTargetById 942100 "!ARGS:where"
SecRuleUpdateTargetByTag attack-xss "!ARGS:/^json\.items\..*\.note$/"
SecRuleUpdateTargetByTag attack-xss "!REQUEST_COOKIES:draft"
SecRuleUpdateTargetByTag attack-xss "!REQUEST_HEADERS:Referer"
`

// exclusionRequests pairs what is excluded with a similar request that is not.
func exclusionRequests() []firewallRequest {
	page := queryWith("html", scriptTag)
	return []firewallRequest{
		firewallGet("excluded by path", 200, strings.Replace(page, "orders", "pages", 1)),
		firewallGet("another path", 403, page),
		firewallGet("added score", 403, queryWith("coupon", "stolen")),
		firewallGet("removed rule", 200, "/orders.bak"),
		firewallGet("updated target", 200, queryWith("condition", sqlInjection)),
		firewallGet("excluded rule", 200, "/v1/orders", "User-Agent", "sqlmap/1.0"),
		firewallGet("excluded tag", 200, queryWith("note", "http://192.0.2.1/page.txt?")),
		firewallGet("excluded argument", 200, queryWith("where", sqlInjection)),
		firewallGet("another argument", 403, queryWith("wherever", sqlInjection)),
		firewallGet("another rule", 403, queryWith("where", scriptTag)),
		firewallPost("excluded member", 200, jsonMedia, jsonNote(scriptTag)),
		firewallPost("another member", 403, jsonMedia, `{"items":[{"title":"`+scriptTag+`"}]}`),
		firewallGet("excluded cookie", 200, "/v1/orders", "Cookie", "draft="+scriptTag),
		firewallGet("another cookie", 403, "/v1/orders", "Cookie", "final="+scriptTag),
		firewallGet("excluded header", 200, "/v1/orders", "Referer", scriptTag),
		firewallGet("another header", 403, "/v1/orders", "User-Agent", scriptTag),
	}
}
