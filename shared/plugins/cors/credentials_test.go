package cors_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/cors"
)

// A browser shows a script the response to a request with cookies only if origins names its site, or has *.
func TestOnlyListedOriginsGetCredentials(t *testing.T) {
	const site, other = "https://my_app.example.com", "https://my_app-example.com"
	for origins, want := range map[string][]string{
		`null`:                              nil,
		`[]`:                                nil,
		`["` + site + `"]`:                  {site},
		`["` + site + `","https://b.test"]`: {site},
		`["*"]`:                             {site, other, "null"},
	} {
		for _, more := range []string{"", `,"allow_origin_absent":false`, `,"headers":["*"],"exposed_headers":["*"]`} {
			config := fmt.Sprintf(`{"credentials":true,"origins":%s%s}`, origins, more)
			p := pdktest.Build(t, pdktest.Options{Plugin: cors.Plugin, Config: config})
			for _, method := range []string{"GET", "OPTIONS"} {
				var got []string
				for _, origin := range []string{site, other, "null"} {
					r := p.Do(pdktest.Request{Method: method, Header: [][2]string{{"Origin", origin}, {"Access-Control-Request-Method", "PUT"}}})
					if r.Get("Access-Control-Allow-Origin") == origin && r.Get("Access-Control-Allow-Credentials") == "true" {
						got = append(got, origin)
					}
				}
				if !slices.Equal(got, want) {
					t.Errorf("%s, %s: %q get credentials, want %q", config, method, got, want)
				}
			}
		}
	}
}

func TestCredentialsWithoutOriginsStillAllowAnonymousRequests(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: cors.Plugin, Config: `{"credentials":true}`})
	r := p.Do(pdktest.Request{Header: [][2]string{{"Origin", "https://a.test"}}})
	if r.Get("Access-Control-Allow-Origin") != "*" || r.Get("Access-Control-Allow-Credentials") != "" {
		t.Errorf("got %v, want * without credentials", r.Header)
	}
}

func TestExposingAllHeadersWithCredentials(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: cors.Plugin, Config: `{"origins":["https://a.test"],"credentials":true,"exposed_headers":["*","X-Late"]}`})
	r := p.Do(pdktest.Request{Header: [][2]string{{"Origin", "https://a.test"}}})
	got := strings.Split(r.Get("Access-Control-Expose-Headers"), ",")
	if !slices.Contains(got, "Content-Type") || !slices.Contains(got, "X-Late") {
		t.Errorf("got %q, want the response's headers and the listed one", got)
	}
}
