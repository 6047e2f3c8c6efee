package jwt_test

import (
	"fmt"
	"strings"
	"testing"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/jwt"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A time claim counts if it is present, and claims_to_verify only makes it required.
func TestEveryPairOfTimes(t *testing.T) {
	const year = 365 * 24 * 3600
	now := pdktest.Start.Unix()
	view := pdktest.NewView(
		pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": bobID, "username": "bob"}),
		pdktest.NewEntity(t, jwt.Credentials, schema.Object{"key": "k", "secret": "s", "consumer": schema.Object{"id": bobID}}),
	)
	expiries := map[any]bool{nil: true, now + 2: true, float64(now) + 1.5: true, now: false, now - year: false, 0: false, "never": false, true: false}
	starts := map[any]bool{nil: true, 0: true, now: true, now + 60: true, now + 62: false, now * 1000: false, "0": false}

	for _, required := range []string{`null`, `[]`, `["exp"]`, `["nbf"]`, `["exp","nbf"]`} {
		p := pdktest.Build(t, pdktest.Options{Plugin: jwt.Plugin, Config: fmt.Sprintf(`{"claims_to_verify":%s}`, required), View: view})
		for exp, expHolds := range expiries {
			for nbf, nbfHolds := range starts {
				lacksExp := exp == nil && strings.Contains(required, "exp")
				lacksNbf := nbf == nil && strings.Contains(required, "nbf")
				want := 401
				if expHolds && nbfHolds && !lacksExp && !lacksNbf {
					want = 200
				}

				token := sign(t, gojwt.SigningMethodHS256, []byte("s"), gojwt.MapClaims{"iss": "k", "exp": exp, "nbf": nbf})
				for _, pass := range []string{"new", "cached"} {
					if got := p.Do(pdktest.Request{Header: [][2]string{{"Authorization", "Bearer " + token}}}).Status; got != want {
						t.Errorf("claims_to_verify %s, %s token with exp %v and nbf %v: got %d, want %d", required, pass, exp, nbf, got, want)
					}
				}
			}
		}
	}
}
