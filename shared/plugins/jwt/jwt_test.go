package jwt_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"
	"time"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/jwt"
	"github.com/sluice-gateway/sluice/shared/plugins/postfunction"
	"github.com/sluice-gateway/sluice/shared/plugins/prefunction"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
)

const bobID = "00000003-0000-4000-8000-000000000002"

func TestSchema(t *testing.T) {
	schematest.Agrees(t, jwt.Credentials.Schema, jwt.Credential{})
}

// The public key is validated only for the algorithms for which Kong validates it, so that dumps from
// Kong can be loaded.
func TestPublicKey(t *testing.T) {
	for algorithm, want := range map[string]string{"HS256": "", "ES256": "", "RS256": "rsa_public_key: invalid key", "EdDSA": "rsa_public_key: invalid key"} {
		o := schema.Object{"key": "k", "algorithm": algorithm, "rsa_public_key": "none", "consumer": schema.Object{"id": bobID}}
		if _, err := jwt.Credentials.Schema.Process(o, schema.Insert, nil); (err != nil) != (want != "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", algorithm, err, want)
		}
	}
}

func TestGRPC(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: jwt.Plugin, View: pdktest.NewView()})
	r := p.Do(pdktest.Request{Proto: 20, Header: [][2]string{{"Content-Type", "application/grpc"}}})
	if r.Get("grpc-status") != "16" || r.Get("grpc-message") != "Unauthorized" || r.Body != "" {
		t.Errorf("got %d %v %s", r.Status, r.Header, r.Body)
	}
}

func sign(t *testing.T, method gojwt.SigningMethod, key any, claims gojwt.MapClaims) string {
	t.Helper()
	text, err := gojwt.NewWithClaims(method, claims).SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// Later plugins find the token and the consumer in the same context fields as in Kong, even if an
// earlier plugin has used that context.
func TestContextForLaterPlugins(t *testing.T) {
	node, view := pdktest.NewNode(t), pdktest.NewView(
		pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": bobID, "username": "bob"}),
		pdktest.NewEntity(t, jwt.Credentials, schema.Object{"key": "iss1", "secret": "s3cret", "consumer": schema.Object{"id": bobID}}),
	)
	chain := []*pdktest.Plugin{
		pdktest.Build(t, pdktest.Options{
			Plugin: prefunction.Plugin,
			Node:   node,
			Config: `{"access":["kong.ctx.shared.before = tostring(kong.ctx.shared.authenticated_jwt_token)"]}`,
		}),
		pdktest.Build(t, pdktest.Options{Plugin: jwt.Plugin, Node: node, View: view}),
		pdktest.Build(t, pdktest.Options{
			Plugin: postfunction.Plugin,
			Node:   node,
			Config: `{"access":["local s, c = kong.ctx.shared, kong.client.get_credential() ` +
				`kong.service.request.set_header('X-Out', table.concat({s.before, s.authenticated_jwt_token, c.key, c.algorithm, c.consumer.id == c.consumer_id and 'one', ` +
				`ngx.ctx.authenticated_credential.id == c.id and 'same', ngx.ctx.authenticated_consumer.username, ngx.ctx.route.id, ngx.ctx.router_matches.uri_captures.n}, ' '))"]}`,
		}),
	}
	token := sign(t, gojwt.SigningMethodHS256, []byte("s3cret"), gojwt.MapClaims{"iss": "iss1"})
	x := chain[1].NewExchange(pdktest.Request{Path: "/?jwt=" + token})
	x.Route = &entity.Route{ID: "r1"}
	x.Captures = pdk.Captures{Names: []string{"", "n"}, Values: []string{"/7", "7"}}
	r := pdktest.Run(t, x, chain, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
	if got := r.Upstream.Get("X-Out"); got != "nil "+token+" iss1 HS256 one same bob r1 7" || r.Err != nil {
		t.Errorf("got %q, %v", got, r.Err)
	}
}

func TestAccess(t *testing.T) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(private.Public())
	if err != nil {
		t.Fatal(err)
	}
	public := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))

	consumer := schema.Object{"id": bobID}
	view := pdktest.NewView(
		pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": bobID, "username": "bob"}),
		pdktest.NewEntity(t, jwt.Credentials, schema.Object{"key": "iss1", "secret": "s3cret", "consumer": consumer}),
		pdktest.NewEntity(t, jwt.Credentials, schema.Object{"key": "ec", "algorithm": "ES256", "rsa_public_key": public, "consumer": consumer}),
	)

	hs := func(claims gojwt.MapClaims) string {
		return sign(t, gojwt.SigningMethodHS256, []byte("s3cret"), claims)
	}
	at := func(d time.Duration) int64 { return pdktest.Start.Add(d).Unix() }
	good := hs(gojwt.MapClaims{"iss": "iss1"})
	bearer := func(token string) [][2]string { return [][2]string{{"Authorization", "Bearer " + token}} }
	const invalid = `Bearer error="invalid_token"`

	for _, test := range []struct {
		name, config    string
		request         pdktest.Request
		status          int
		says, challenge string
	}{
		{"header", ``, pdktest.Request{Header: bearer(good)}, 200, "", ""},
		{
			"header with a hyphen for an underscore", `{"header_names":["x_token"]}`,
			pdktest.Request{Header: [][2]string{{"X-Token", "Bearer " + good}}},
			200, "", "",
		},
		{"query", ``, pdktest.Request{Path: "/?jwt=" + good}, 200, "", ""},
		{"cookie", `{"cookie_names":["t"]}`, pdktest.Request{Header: [][2]string{{"Cookie", "a=b; t=" + good}}}, 200, "", ""},
		{"the same twice", ``, pdktest.Request{Path: "/?jwt=" + good, Header: bearer(good)}, 200, "", ""},
		{"first of two headers", ``, pdktest.Request{Header: append(bearer(good), bearer("other")...)}, 200, "", ""},
		{
			"first of two cookies", `{"cookie_names":["T"]}`,
			pdktest.Request{Header: [][2]string{{"Cookie", "a=b; t=" + good + "; t=x"}, {"Cookie", "t=y"}}},
			200, "", "",
		},
		{"EC", ``, pdktest.Request{Header: bearer(sign(t, gojwt.SigningMethodES256, private, gojwt.MapClaims{"iss": "ec"}))}, 200, "", ""},
		{"none", ``, pdktest.Request{}, 401, "Unauthorized", "Bearer"},
		{"two", ``, pdktest.Request{Path: "/?jwt=" + good, Header: bearer(hs(gojwt.MapClaims{"iss": "x"}))}, 401, "Multiple tokens provided", invalid},
		{"no token", ``, pdktest.Request{Header: bearer("abc")}, 401, "Bad token; invalid JSON", invalid},
		{
			"not signed", ``,
			pdktest.Request{Header: bearer(strings.TrimSuffix(
				sign(t, gojwt.SigningMethodNone, gojwt.UnsafeAllowNoneSignatureType, gojwt.MapClaims{"iss": "iss1"}), "",
			) + "eA")},
			401, "Bad token; invalid alg", invalid,
		},
		{
			"bound to a key", ``,
			pdktest.Request{Header: bearer(hs(gojwt.MapClaims{"iss": "iss1", "cnf": map[string]string{"jkt": "k"}}))},
			401, "Bad token; bound to a key", invalid,
		},
		{"no issuer", ``, pdktest.Request{Header: bearer(hs(gojwt.MapClaims{}))}, 401, "No mandatory 'iss' in claims", invalid},
		{"wrong issuer", ``, pdktest.Request{Header: bearer(hs(gojwt.MapClaims{"iss": 7}))}, 401, "Invalid 'iss' in claims", invalid},
		{"unknown issuer", ``, pdktest.Request{Header: bearer(hs(gojwt.MapClaims{"iss": "who"}))}, 401, "No credentials found for given 'iss'", invalid},
		{
			"another algorithm", ``,
			pdktest.Request{Header: bearer(sign(t, gojwt.SigningMethodHS512, []byte("s3cret"), gojwt.MapClaims{"iss": "iss1"}))},
			401, "Invalid algorithm", invalid,
		},
		{
			"public key as secret", ``,
			pdktest.Request{Header: bearer(sign(t, gojwt.SigningMethodHS256, []byte(public), gojwt.MapClaims{"iss": "ec"}))},
			401, "Invalid algorithm", invalid,
		},
		{
			"another secret", ``,
			pdktest.Request{Header: bearer(sign(t, gojwt.SigningMethodHS256, []byte("x"), gojwt.MapClaims{"iss": "iss1"}))},
			401, "Invalid signature", invalid,
		},
		{
			"expired", `{"claims_to_verify":["exp"]}`,
			pdktest.Request{Header: bearer(hs(gojwt.MapClaims{"iss": "iss1", "exp": at(-time.Second)}))},
			401, `{"exp":"token expired"}`, invalid,
		},
		{
			"not expired", `{"claims_to_verify":["exp"]}`,
			pdktest.Request{Header: bearer(hs(gojwt.MapClaims{"iss": "iss1", "exp": at(time.Minute)}))},
			200, "", "",
		},
		{
			"not yet", `{"claims_to_verify":["nbf"]}`,
			pdktest.Request{Header: bearer(hs(gojwt.MapClaims{"iss": "iss1", "nbf": at(2 * time.Minute)}))},
			401, `{"nbf":"token not valid yet"}`, invalid,
		},
		{
			"no number", `{"claims_to_verify":["exp"]}`,
			pdktest.Request{Header: bearer(hs(gojwt.MapClaims{"iss": "iss1", "exp": "x"}))},
			401, `{"exp":"must be a number"}`, invalid,
		},
		{
			"too long", `{"claims_to_verify":["exp"],"maximum_expiration":10}`,
			pdktest.Request{Header: bearer(hs(gojwt.MapClaims{"iss": "iss1", "exp": at(time.Minute)}))},
			401, `exceeds maximum allowed expiration`, invalid,
		},
		{"other claim", `{"key_claim_name":"kid"}`, pdktest.Request{Header: bearer(hs(gojwt.MapClaims{"kid": "iss1"}))}, 200, "", ""},
		{"Base64", `{"secret_is_base64":true}`, pdktest.Request{Header: bearer(good)}, 401, "Invalid", invalid},
		{"preflight", `{"run_on_preflight":false}`, pdktest.Request{Method: "OPTIONS"}, 200, "", ""},
		{
			"realm of a bad token", `{"realm":"r"}`,
			pdktest.Request{Header: bearer("abc")},
			401, "Bad token; invalid JSON", `Bearer realm="r" error="invalid_token"`,
		},
		{"two in the query", ``, pdktest.Request{Path: "/?jwt=a&jwt=b"}, 401, "Multiple tokens provided", invalid},
		{"the same twice", ``, pdktest.Request{Path: "/?jwt=a&jwt=a"}, 401, "Bad token; invalid JSON", invalid},
		{"without request id", ``, pdktest.Request{}, 401, `{"message":"Unauthorized"}`, "Bearer"},
		{"realm", `{"realm":"r"}`, pdktest.Request{}, 401, "Unauthorized", `Bearer realm="r"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := pdktest.Build(t, pdktest.Options{Plugin: jwt.Plugin, Config: test.config, View: view})
			r := p.Do(test.request)
			if r.Err != nil || r.Status != test.status || !strings.Contains(r.Body, test.says) || r.Get("WWW-Authenticate") != test.challenge {
				t.Fatalf("got %d %s, challenge %q, %v", r.Status, r.Body, r.Get("WWW-Authenticate"), r.Err)
			}
			if test.status == 200 && test.request.Method == "" && r.Upstream.Get("X-Consumer-Username") != "bob" {
				t.Errorf("the upstream is told %q", r.Upstream.Get("X-Consumer-Username"))
			}
		})
	}
}

func TestEmptySecretRejectsAllTokens(t *testing.T) {
	for config, secret := range map[string]any{`{}`: nil, `{"secret_is_base64":true}`: "=="} {
		p := pdktest.Build(t, pdktest.Options{Plugin: jwt.Plugin, Config: config, View: pdktest.NewView(
			pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": bobID, "username": "bob"}),
			pdktest.NewEntity(t, jwt.Credentials, schema.Object{"key": "k", "secret": secret, "consumer": schema.Object{"id": bobID}}),
		)})
		if r := p.Do(pdktest.Request{Path: "/?jwt=" + sign(t, gojwt.SigningMethodHS256, []byte{}, gojwt.MapClaims{"iss": "k"})}); r.Status != 401 {
			t.Errorf("secret %v: got %d, want 401", secret, r.Status)
		}
	}
}
