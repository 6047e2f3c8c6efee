package jwtsigner_test

import (
	"encoding/base64"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/jwtsigner"
)

func TestUnverifiedTokenHasNoClaims(t *testing.T) {
	encode := base64.RawURLEncoding.EncodeToString
	token := encode([]byte(`{"alg":"RS256"}`)) + "." + encode([]byte(`{"sub":"root","exp":99999999999}`)) + ".AAAA"
	p := pdktest.Build(t, pdktest.Options{Plugin: jwtsigner.Plugin, Config: `{"verify_access_token_signature":false,"access_token_signing":false}`})

	r := p.Do(pdktest.Request{Header: [][2]string{{"Authorization", "Bearer " + token}}})
	if r.Status != 200 || r.Exchange.HasClaims() {
		t.Errorf("got %d with the claims %q, want 200 with none", r.Status, r.Exchange.Claims())
	}
}
