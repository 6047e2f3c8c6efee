package openidconnect_test

import (
	"fmt"
	"strings"
	"testing"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/openidconnect"
)

// A secret of any length verifies the provider's tokens and signs the client's assertions, as in another JWT library.
func TestClientSecretOfAnyLength(t *testing.T) {
	for _, method := range []gojwt.SigningMethod{gojwt.SigningMethodHS256, gojwt.SigningMethodHS384, gojwt.SigningMethodHS512} {
		for _, length := range []int{1, 31, 32, 47, 48, 63, 64, 65, 129} {
			t.Run(fmt.Sprint(method.Alg(), "/", length), func(t *testing.T) {
				p := newProvider(t)
				secret := strings.Repeat("s", length)
				config := fmt.Sprintf(`"enable_hs_signatures":true,"client_secret":[%q],"client_alg":[%q]`, secret, method.Alg())
				g := p.gateway(config)
				g.expect(200, bearer(sign(method, []byte(secret), "", p.claims(nil))))
				for _, other := range []string{"", secret[1:], secret + "s"} {
					g.expect(401, bearer(sign(method, []byte(other), "", p.claims(nil))))
				}

				p.gateway(config+`,"client_auth":["client_secret_jwt"]`).withCookies(cookieJar{}).login(200, home)
				assertion := p.expectCalls("/token", 1).Form.Get("client_assertion")
				parser := gojwt.NewParser(gojwt.WithValidMethods([]string{method.Alg()}), gojwt.WithoutClaimsValidation())
				if _, err := parser.Parse(assertion, func(*gojwt.Token) (any, error) { return []byte(secret), nil }); err != nil {
					t.Errorf("verify the assertion: %v", err)
				}
			})
		}
	}
}

func TestMissingClientSecretIsNoKey(t *testing.T) {
	p := newProvider(t)
	p.gateway(`"enable_hs_signatures":true,"client_secret":null`).expect(401, bearer(sign(gojwt.SigningMethodHS512, []byte{}, "", p.claims(nil))))
	config := p.config(`"client_secret":null,"client_auth":["client_secret_jwt"]`)
	_, err := pdktest.TryBuild(t, pdktest.Options{Plugin: openidconnect.Plugin, Config: config})
	assertContains(t, fmt.Sprint(err), "client_secret")
}
