package pdk_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

func TestCachesAndLogsAgreeOnCredentialHeaders(t *testing.T) {
	var secrets pdk.Secrets
	filter := secrets.HeaderFilter()
	for want, names := range map[bool]string{
		true: `Authorization Proxy-Authorization Cookie Apikey Api_key X-Api-Key X-Goog-Api-Key Private-Token X-Amz-Security-Token
			X-Client-Secret X-Password X-Auth Jwt X-Credential Signature Cf-Access-Jwt-Assertion`,
		false: `A TE Connection Location Sec-WebSocket-Key Idempotency-Key X-Cache-Key Surrogate-Key X-Page-Token WWW-Authenticate
			Access-Control-Allow-Credentials X-Credential-Identifier X-Amzn-Trace-Id CF-Ray Postman-Token`,
	} {
		for name := range strings.FieldsSeq(names + " " + strings.ToUpper(names) + " " + strings.ToLower(names)) {
			if got := pdk.IsCredentialHeader(name); got != want {
				t.Errorf("IsCredentialHeader(%q) = %t, want %t", name, got, want)
			}
			if got := filter.MayHave(name) && secrets.IsHeader(name); got != want {
				t.Errorf("logs mask %s: %t, want %t", name, got, want)
			}
			if secrets.IsArgument(name) {
				t.Errorf("IsArgument(%q) = true, want false", name)
			}
		}
	}
	if !filter.MayHave("set-cookie") || !secrets.IsHeader("set-cookie") {
		t.Error("logs do not mask Set-Cookie")
	}
}
