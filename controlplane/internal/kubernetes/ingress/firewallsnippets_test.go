package ingress_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const (
	includeRecommended = "Include /etc/nginx/modsecurity/modsecurity.conf\n"
	includeCore        = "Include /etc/nginx/owasp-modsecurity-crs/nginx-modsecurity.conf\n"
)

// usualSnippets are written as operators write them.
var usualSnippets = map[string]string{
	"includes":          includeRecommended + includeCore + enforce,
	"includes reversed": includeCore + includeRecommended,
	"single files": `Include /etc/nginx/owasp-modsecurity-crs/crs-setup.conf
		Include /etc/nginx/owasp-modsecurity-crs/rules/*.conf`,
	"logs": `SecRuleEngine On
		SecAuditEngine RelevantOnly
		SecAuditLogRelevantStatus "^(?:5|4(?!04))"
		SecAuditLogParts ABIJDEFHZ
		SecAuditLog /dev/stdout
		SecAuditLogFormat JSON
		SecAuditLogType Serial
		SecAuditLogStorageDir /var/log/audit/
		SecDebugLog /tmp/modsec_debug.log
		SecDebugLogLevel 3
		SecStatusEngine Off`,
	"limits": `SecRuleEngine On
		SecRequestBodyAccess On
		SecRequestBodyLimit 1073741824 # 1 GiB
		SecRequestBodyNoFilesLimit 5242880
		SecRequestBodyLimitAction ProcessPartial
		SecRequestBodyJsonDepthLimit 512
		SecArgumentsLimit 5000
		SecPcreMatchLimit 500000
		SecPcreMatchLimitRecursion 500000
		SecResponseBodyAccess Off
		SecResponseBodyMimeType text/plain text/html text/xml
		SecUnicodeMapFile /etc/nginx/modsecurity/unicode.mapping 20127`,
	"no bodies": "SecRuleEngine On\nSecRequestBodyAccess Off",
	"removals": `SecRuleEngine On
		SecRuleRemoveById 920350
		SecRuleRemoveById 949110 959100 980130 200002
		SecRuleRemoveById 942100-942199
		SecRuleRemoveById "920420"
		SecRuleRemoveByTag "attack-sqli"
		SecRuleRemoveByTag attack-disclosure
		SecRuleRemoveByMsg "Host header is a numeric IP address"`,
	"updates": includeCore + `SecRuleEngine On
		SecRuleUpdateTargetById 942100 "!ARGS:password"
		SecRuleUpdateTargetById 932160 !REQUEST_COOKIES:/^_ga/
		SecRuleUpdateTargetByTag "attack-xss" "!ARGS:json.html"
		SecRuleUpdateTargetByTag OWASP_CRS "!REQUEST_COOKIES:session|!REQUEST_HEADERS:Referer"
		SecRuleUpdateActionById 949110 "t:none,deny,status:406"
		SecRuleUpdateActionById 959100 "t:none,deny,status:406"`,
	"setup": `SecRuleEngine On
		SecDefaultAction "phase:1,log,auditlog,pass"
		SecDefaultAction "phase:2,log,auditlog,pass"
		SecAction "id:900000,phase:1,pass,t:none,nolog,setvar:tx.blocking_paranoia_level=2"
		SecAction "id:900110,phase:1,nolog,pass,t:none,\
		  setvar:tx.inbound_anomaly_score_threshold=10,\
		  setvar:tx.outbound_anomaly_score_threshold=10"
		SecAction "id:900200,phase:1,nolog,pass,t:none,setvar:\'tx.allowed_methods=GET HEAD POST OPTIONS PUT PATCH DELETE\'"
		SecAction "id:900220,phase:1,nolog,pass,t:none,setvar:\'tx.allowed_request_content_type=|application/json| |text/plain|\'"`,
	"copy of modsecurity.conf": `SecRuleEngine On
		SecRule REQUEST_HEADERS:Content-Type "^(?:application(?:/soap\+|/)|text/)xml" \
		  "id:\'200000\',phase:1,t:none,t:lowercase,pass,nolog,ctl:requestBodyProcessor=XML"
		SecRule REQUEST_HEADERS:Content-Type "^application/json" "id:200001,phase:1,t:none,t:lowercase,pass,nolog,ctl:requestBodyProcessor=JSON"
		SecRule &ARGS "@ge 1000" "id:200007,phase:2,t:none,log,deny,status:400,msg:\'Too many arguments\',severity:2"
		SecRule REQBODY_ERROR "!@eq 0" "id:200002, phase:2,t:none,log,deny,status:400,logdata:\'%{reqbody_error_msg}\',severity:2"
		SecRule MULTIPART_UNMATCHED_BOUNDARY "@eq 1" "id:200004,phase:2,t:none,log,deny"
		SecRule TX:/^MSC_/ "!@streq 0" "id:200005,phase:2,t:none,deny"
		SecTmpDir /tmp/
		SecDataDir /tmp/
		SecArgumentSeparator &
		SecCookieFormat 0`,
	"own rules": `SecRuleEngine On
		SecRule REQUEST_HEADERS:User-Agent \"scanner\" \"log,deny,id:107,status:403,msg:\'Scanner, refused\'\"
		SecRule REMOTE_ADDR "@ipMatch 10.0.0.0/8,192.0.2.1" "id:108,phase:1,nolog,allow,ctl:ruleEngine=Off"
		SecRule REQUEST_URI "@beginsWith /upload" "id:109,phase:1,pass,nolog,ctl:requestBodyAccess=Off,ctl:ruleRemoveById=941000-942999"
		SecRule REQUEST_FILENAME "@endsWith /login" "id:110,phase:1,pass,nolog,ctl:ruleRemoveTargetByTag=OWASP_CRS;ARGS:password"
		SecRule REQUEST_URI "@contains /admin" "id:111,phase:request,deny,status:404,chain"
		  SecRule REQUEST_HEADERS:X-Forwarded-For "!@ipMatch 192.0.2.0/24"
		SecRule REQUEST_HEADERS:Host "@streq health.test" "id:112,phase:1,pass,nolog,ctl:ruleEngine=DetectionOnly,ctl:auditEngine=Off"`,
	"folded": "SecRuleEngine On SecRequestBodyAccess On SecAuditLog /dev/stdout SecRuleRemoveById 920350 920420 SecRequestBodyLimit 20971520",
}

// Every config passes the catalog's validation, and compiles in full on a data plane.
func TestUsualModSecuritySnippets(t *testing.T) {
	testkit.Integration(t)

	validator := graphtest.NewValidator(t)
	for name, snippet := range usualSnippets {
		t.Run(name, func(t *testing.T) {
			var config string
			for _, c := range []wafCluster{
				{keys: "none", annotations: wafOn + rulesAnnotation(snippet)},
				{keys: keyOn + rulesKey(snippet)},
				{annotations: wafOn + wafCore + rulesAnnotation(snippet)},
				{keys: keyOn + keyCore + rulesKey(snippet)},
				{keys: keyOn + keyCore, annotations: rulesAnnotation(snippet)},
			} {
				firewalls, output := c.translate(t, validator.Validate)
				if len(firewalls) != 1 || strings.Contains(output, "NotServed") {
					t.Fatalf("want one firewall, got:\n%s", output)
				}
				config = configOf(t, firewalls[0])
			}

			p := pdktest.Build(t, pdktest.Options{Plugin: plugins.Bundled().ByName("firewall"), Config: config})
			if got := p.Do(pdktest.Request{Path: "/", Header: [][2]string{{"Accept", "*/*"}}}); !got.Called {
				t.Errorf("an ordinary request got %d with the config %s", got.Status, config)
			}
		})
	}
}
