package jwt_test

import (
	"crypto/rand"
	"crypto/rsa"
	"strings"
	"testing"
	"time"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/jwt"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// newCredential returns a view with a new credential "k", and a function that signs tokens with it. The
// tokens are valid for a minute from pdktest.Start.
func newCredential(t *testing.T, algorithm string) (pdk.View, func(id int) string) {
	t.Helper()
	secret := rand.Text()
	o := schema.Object{"id": bobID, "key": "k", "algorithm": algorithm, "secret": secret, "consumer": schema.Object{"id": bobID}}
	var key any = []byte(secret)
	if algorithm == "RS256" {
		private, err := rsa.GenerateKey(rand.Reader, 1024) // small, to sign quickly
		if err != nil {
			t.Fatal(err)
		}
		key, o["rsa_public_key"] = private, publicPEM(t, private.Public())
	}
	view := pdktest.NewView(pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": bobID, "username": "bob"}), pdktest.NewEntity(t, jwt.Credentials, o))
	return view, func(id int) string {
		now := pdktest.Start.Unix()
		return "Bearer " + sign(t, gojwt.GetSigningMethod(algorithm), key, gojwt.MapClaims{"iss": "k", "jti": id, "nbf": now, "exp": now + 60})
	}
}

const verifyTimes = `{"claims_to_verify":["exp","nbf"],"cookie_names":["t"]}`

func TestCachedTokenIsCheckedOnEveryRequest(t *testing.T) {
	for _, algorithm := range []string{"HS256", "RS256"} {
		view, token := newCredential(t, algorithm)
		rotated, _ := newCredential(t, algorithm)
		node, header := pdktest.NewNode(t), [][2]string{{"Authorization", token(0)}}
		send := func(config string, view pdk.View, after time.Duration) *pdktest.Result {
			p := pdktest.Build(t, pdktest.Options{Plugin: jwt.Plugin, Config: config, View: view, Node: node})
			return p.Do(pdktest.Request{Header: header, At: pdktest.Start.Add(after)})
		}

		for _, test := range []struct {
			config string
			view   pdk.View
			after  time.Duration
			want   string
		}{
			{verifyTimes, view, time.Minute, "token expired"},
			{verifyTimes, view, -time.Minute - time.Millisecond, "token not valid yet"},
			{``, view, time.Minute, "token expired"},
			{verifyTimes, rotated, 0, "Invalid signature"},
			{verifyTimes, pdktest.NewView(), 0, "No credentials found"},
			{`{"key_claim_name":"kid"}`, view, 0, "No mandatory 'kid'"},
			{`{"claims_to_verify":["exp"],"maximum_expiration":5}`, view, 0, "exceeds maximum"},
		} {
			if r := send(verifyTimes, view, 0); r.Status != 200 {
				t.Fatalf("%s: valid token: %d %s", algorithm, r.Status, r.Body)
			}
			if r := send(test.config, test.view, test.after); r.Status != 401 || !strings.Contains(r.Body, test.want) {
				t.Errorf("%s: got %d %s, want 401 %s", algorithm, r.Status, r.Body, test.want)
			}
		}
	}
}

func TestCachedTokensDoNotAllocate(t *testing.T) {
	for _, algorithm := range []string{"HS256", "RS256"} {
		view, token := newCredential(t, algorithm)
		p := pdktest.Build(t, pdktest.Options{Plugin: jwt.Plugin, Config: verifyTimes, View: view})
		tokens := make([]string, 1000)
		for i := range tokens {
			tokens[i] = token(i)
		}
		x := new(pdk.Exchange)
		if n := testing.AllocsPerRun(5, func() {
			for _, token := range tokens {
				x.Reset()
				x.View, x.Start = view, pdktest.Start
				x.Request.Header.Add("Cookie", "a=b")
				x.Request.Header.Add("Authorization", token)
				if err := p.Phases.Access(x); err != nil || x.Consumer == nil {
					t.Fatalf("not authenticated: %v", err)
				}
			}
		}); n != 0 {
			t.Errorf("%s: %v allocations per 1,000 requests, want 0", algorithm, n)
		}
	}
}

func TestTokenCacheSizeIsBounded(t *testing.T) {
	view, token := newCredential(t, "HS256")
	node := pdktest.NewNode(t).WithCacheSize(1 << 20)
	p := pdktest.Build(t, pdktest.Options{Plugin: jwt.Plugin, View: view, Node: node})
	for i := range 10_000 {
		if r := p.Do(pdktest.Request{Header: [][2]string{{"Authorization", token(i)}}}); r.Status != 200 {
			t.Fatalf("token %d: status %d", i, r.Status)
		}
	}
	var total int64
	node.Each(func(_ string, state any) {
		_, bytes := state.(interface{ Usage() (int, int64) }).Usage()
		total += bytes
	})
	if total == 0 || total > 1<<18 {
		t.Errorf("the cache holds %d bytes, want up to a quarter of mem_cache_size", total)
	}
}
