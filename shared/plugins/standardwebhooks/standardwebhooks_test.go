package standardwebhooks_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"strconv"
	"strings"
	"testing"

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
		{"to come", ``, signed(at(-1000), "{}"), 200},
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
