package standardwebhooks_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/standardwebhooks"
)

func sign(secret, content string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(content))
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

func TestSignatureVerification(t *testing.T) {
	at := func(ago int64) string { return strconv.FormatInt(pdktest.Start.Unix()-ago, 10) }
	send := func(id, at, signature, body string) pdktest.Request {
		r := pdktest.Request{Method: "POST", Body: body}
		for _, l := range [][2]string{{"webhook-id", id}, {"webhook-timestamp", at}, {"webhook-signature", signature}} {
			if l[1] != "" {
				r.Header = append(r.Header, l)
			}
		}
		return r
	}
	signed := func(at, body string) pdktest.Request { return send("m1", at, sign("s3cret", "m1."+at+"."+body), body) }
	good := sign("s3cret", "m1."+at(0)+".{}")
	large := strings.Repeat("x", 1<<20)

	for _, test := range []struct {
		name, config string
		request      pdktest.Request
		status       int
	}{
		{"signed", ``, signed(at(0), "{}"), 200},
		{"large", ``, signed(at(0), large), 200},
		{"too large", ``, signed(at(0), strings.Repeat(large, 17)), 400},
		{"with fractions", ``, signed(at(0)+".5", "{}"), 200},
		{"with two secrets", ``, send("m1", at(0), sign("old", "m1."+at(0)+".{}")+" "+good, "{}"), 200},
		{"as old as allowed", ``, signed(at(300), "{}"), 200},
		{"too old", ``, signed(at(301), "{}"), 400},
		{"too old for the config", `"tolerance_second":0`, signed(at(1), "{}"), 400},
		{"as far ahead as allowed", ``, signed(at(-300), "{}"), 200},
		{"too far ahead", ``, signed(at(-301), "{}"), 400},
		{"too far ahead for the config", `"tolerance_second":10`, signed(at(-11), "{}"), 400},
		{"in milliseconds", ``, signed(at(0)+"000", "{}"), 400},
		{"infinitely far ahead", ``, signed("inf", "{}"), 400},
		{"another secret", ``, send("m1", at(0), sign("x", "m1."+at(0)+".{}"), "{}"), 400},
		{"another version", ``, send("m1", at(0), "v2"+good[2:], "{}"), 400},
		{"without the version", ``, send("m1", at(0), good[3:], "{}"), 400},
		{"another id", ``, send("m2", at(0), good, "{}"), 400},
		{"another time", ``, send("m1", at(1), good, "{}"), 400},
		{"another body", ``, send("m1", at(0), good, "[]"), 400},
		{"no id", ``, send("", at(0), good, "{}"), 400},
		{"no time", ``, send("m1", "", good, "{}"), 400},
		{"no signature", ``, send("m1", at(0), "", "{}"), 400},
		{"no body", ``, signed(at(0), ""), 400},
		{"a time that is none", ``, signed("now", "{}"), 400},
		{"a time that is no number", ``, signed("nan", "{}"), 400},
	} {
		t.Run(test.name, func(t *testing.T) {
			config := `"secret_v1":"s3cret"`
			if test.config != "" {
				config += "," + test.config
			}
			p := pdktest.Build(t, pdktest.Options{Plugin: standardwebhooks.Plugin, Config: "{" + config + "}"})

			r := p.Do(test.request)
			if r.Err != nil || r.Status != test.status {
				t.Fatalf("got %d %s, %v", r.Status, r.Body, r.Err)
			}
			if r.Status == 400 && !strings.Contains(r.Body, `"message":"Bad request"`) {
				t.Errorf("got %s", r.Body)
			}
			if r.Status == 200 && r.Upstream.Body != test.request.Body {
				t.Error("the upstream gets another body")
			}
		})
	}
}

// The specification's libraries for Go and JavaScript both made this signature.
func TestSignatureOfTheLibraries(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: standardwebhooks.Plugin, Config: `{"secret_v1":"whsec_YW4gaW52ZW50ZWQga2V5IG9mIDMyIGJ5dGVzIPv/AAE="}`})
	header := [][2]string{{"webhook-id", "m1"}, {"webhook-timestamp", "1795450501"}, {"webhook-signature", "v1,7ImIlEcD2+P889Yek6BxzSXYS6I747XdCLz4JCoerMU="}}
	if r := p.Do(pdktest.Request{Method: "POST", Body: "{}", Header: header, At: time.Unix(1795450501, 0)}); r.Status != 200 {
		t.Errorf("got %d %s, want 200", r.Status, r.Body)
	}
}

func TestKeysOfASecret(t *testing.T) {
	const key = "\xfb\xff a key with any bytes \x00\x01"
	encoded := base64.StdEncoding.EncodeToString([]byte(key))
	now := strconv.FormatInt(pdktest.Start.Unix(), 10)

	for secret, decodes := range map[string]bool{
		"whsec_" + encoded:                         true,
		"whsec_" + encoded + "\n":                  true,
		"whsec_" + strings.TrimRight(encoded, "="): true,
		"whsec_" + encoded + "!":                   false,
		encoded:                                    false,
		"whsec_":                                   false,
		"whsec_==":                                 false,
		"whsec_AAAA":                               false,
		"whsec_!":                                  false,
	} {
		p := pdktest.Build(t, pdktest.Options{Plugin: standardwebhooks.Plugin, Config: `{"secret_v1":` + strconv.Quote(secret) + `}`})
		for _, signer := range []string{secret, key, encoded, key[:len(key)-2], "whsec_", ""} {
			header := [][2]string{{"webhook-id", "m1"}, {"webhook-timestamp", now}, {"webhook-signature", sign(signer, "m1."+now+".{}")}}
			r := p.Do(pdktest.Request{Method: "POST", Body: "{}", Header: header})

			want := signer == secret || (signer == key && decodes)
			if r.Called != want {
				t.Errorf("secret %q, signed with %q: admitted = %t, want %t", secret, signer, r.Called, want)
			}
		}
	}
}

func TestRefusedConfigs(t *testing.T) {
	for config, why := range map[string]string{
		`{}`: "required field missing",
		`{"secret_v1":"s","tolerance_second":-1}`:  "value must be greater than -1",
		`{"secret_v1":"s","tolerance_second":0.5}`: "expected an integer",
	} {
		if _, err := pdktest.TryBuild(t, pdktest.Options{Plugin: standardwebhooks.Plugin, Config: config}); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v", config, err)
		}
	}
}

// An empty secret, which results from an unresolved vault reference, is rejected because anyone could
// sign with it.
func TestEmptySecret(t *testing.T) {
	_, err := standardwebhooks.Plugin.Build(&pdktest.Env{Node: pdktest.NewNode(t)}, []byte(`{"secret_v1":""}`))
	if err == nil || !strings.Contains(err.Error(), "is empty") {
		t.Errorf("got %v", err)
	}
}
