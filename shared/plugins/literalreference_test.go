package plugins_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Earlier releases stored such a reference as the secret itself.
func TestVaultReferenceProvesNothing(t *testing.T) {
	const id = "0b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a01"
	url, std := base64.RawURLEncoding.EncodeToString, base64.StdEncoding.EncodeToString

	for secret, want := range map[string]int{"plain": http.StatusOK, "{vault://env/x}": http.StatusUnauthorized} {
		sign := func(text string) []byte {
			mac := hmac.New(sha256.New, []byte(secret))
			mac.Write([]byte(text))
			return mac.Sum(nil)
		}
		token := url([]byte(`{"alg":"HS256"}`)) + "." + url([]byte(`{"iss":"u"}`))
		date := time.Now().UTC().Format(http.TimeFormat)

		for name, c := range map[string]struct {
			credential    schema.Object
			authorization string
		}{
			"key-auth":   {schema.Object{"key": secret}, "none"},
			"basic-auth": {schema.Object{"username": "u", "password": secret}, "Basic " + std([]byte("u:"+secret))},
			"jwt":        {schema.Object{"key": "u", "secret": secret}, "Bearer " + token + "." + url(sign(token))},
			"hmac-auth": {
				schema.Object{"username": "u", "secret": secret},
				`hmac username="u", algorithm="hmac-sha256", headers="date", signature="` + std(sign("date: "+date)) + `"`,
			},
		} {
			plugin := plugins.Bundled().ByName(name)
			c.credential["consumer"] = schema.Object{"id": id}
			p := pdktest.Build(t, pdktest.Options{Plugin: plugin, Config: "{}", View: pdktest.NewControlPlane(t, plugin,
				pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": id, "username": "u"}),
				pdktest.NewEntity(t, plugin.Entities[0], c.credential),
			)})

			r := p.Do(pdktest.Request{Path: "/", At: time.Now(), Header: [][2]string{{"Apikey", secret}, {"Date", date}, {"Authorization", c.authorization}}})
			if r.Status != want {
				t.Errorf("%s with the secret %s: status %d, want %d", name, secret, r.Status, want)
			}
		}
	}
}
