package jwtsigner

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

// An oct key of any length verifies and signs, as in another JWT library. An empty one admits nobody.
func TestHMACKeyOfAnyLength(t *testing.T) {
	for _, method := range []gojwt.SigningMethod{gojwt.SigningMethodHS256, gojwt.SigningMethodHS384, gojwt.SigningMethodHS512} {
		for _, length := range []int{0, 1, 31, 32, 47, 48, 63, 64, 65, 129} {
			t.Run(fmt.Sprint(method.Alg(), "/", length), func(t *testing.T) {
				secret := bytes.Repeat([]byte("s"), length)
				provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					_, _ = fmt.Fprintf(w, `{"keys":[{"kty":"oct","alg":%q,"k":%q}]}`, method.Alg(), base64.RawURLEncoding.EncodeToString(secret))
				}))
				defer provider.Close()
				g := newGateway(t, pdktest.NewControlPlane(t, Plugin), fmt.Sprintf(
					`"enable_hs_signatures":true,"access_token_jwks_uri":%[1]q,"access_token_keyset":%[1]q,"access_token_signing_algorithm":%q`,
					provider.URL, method.Alg()))
				send := func(key []byte) *pdktest.Result {
					return g.Do(bearer(must(gojwt.NewWithClaims(method, gojwt.MapClaims{"exp": expiry}).SignedString(key))))
				}

				refused := []byte("other")
				if length == 0 {
					refused = secret
				}
				if got := send(refused).Status; got != 401 {
					t.Errorf("signed with %q: status %d, want 401", refused, got)
				}
				if length == 0 {
					return
				}
				result := send(secret)
				if result.Status != 200 {
					t.Fatalf("status %d, want 200", result.Status)
				}
				sent := strings.TrimPrefix(result.Upstream.Get("Authorization"), "Bearer ")
				parser := gojwt.NewParser(gojwt.WithValidMethods([]string{method.Alg()}), gojwt.WithoutClaimsValidation())
				token, err := parser.Parse(sent, func(*gojwt.Token) (any, error) { return secret, nil })
				if err != nil || token.Claims.(gojwt.MapClaims)["iss"] == nil {
					t.Errorf("the upstream got %q, want a token with the gateway's iss that the key has signed: %v", sent, err)
				}
			})
		}
	}
}
