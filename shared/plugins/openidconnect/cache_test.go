package openidconnect_test

import (
	"encoding/hex"
	"math/rand/v2"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/cachetest"
)

func TestTokensAreChargedWhatTheyTake(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	for _, methods := range []string{`"bearer"`, `"introspection"`, `"bearer","session"`, `"introspection","session"`} {
		t.Run(methods, func(t *testing.T) {
			p := newProvider(t)
			g := p.gateway(`"auth_methods":[` + methods + `]`)
			profile := make([]byte, 300) // for a token of about 1.2 kB
			for range 200 {
				_, _ = random.Read(profile)
				g.withCookies(cookieJar{}).expect(200, bearer(p.token(object{"profile": hex.EncodeToString(profile)})))
			}
			cachetest.CheckCharge(t, g.Env)
		})
	}
}
