package keyauth_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/keyauth"
)

func TestBearer(t *testing.T) {
	const (
		on        = `{"key_in_bearer":true,"key_in_header":false,"hide_credentials":false}`
		hide      = `{"key_in_bearer":true}`
		named     = `{"key_in_bearer":true,"key_names":["Authorization"]}`
		anonymous = `{"key_in_bearer":true,"anonymous":"anon"}`
	)

	for _, test := range []struct {
		name, config, path string
		sent               []string
		status             int
		upstream           string
	}{
		{"off", ``, "/", []string{"Bearer bobkey"}, 401, ""},
		{"on", on, "/", []string{"bEARER  bobkey"}, 200, "bEARER  bobkey"},
		{"no scheme", on, "/", []string{"bobkey"}, 401, ""},
		{"in key_names", named, "/", []string{"Bearer bobkey"}, 200, ""},
		{"in key_names without a scheme", named, "/", []string{"bobkey"}, 200, ""},
		{"twice", on, "/", []string{"Bearer bobkey", "Bearer bobkey"}, 401, ""},
		{"a named key decides", on, "/?apikey=bad", []string{"Bearer bobkey"}, 401, ""},
		{"hidden beside another scheme", hide, "/", []string{"Bearer bobkey", "Basic abc"}, 200, "Basic abc"},
		{"hidden beside a named key", hide, "/?apikey=bobkey", []string{"Bearer bobkey"}, 200, ""},
		{"token of a second login", hide, "/?apikey=bobkey", []string{"Bearer a.b.c"}, 200, "Bearer a.b.c"},
		{"token of an alternative login", anonymous, "/", []string{"Bearer a.b.c"}, 200, "Bearer a.b.c"},
		{"expired and hidden", anonymous, "/", []string{"Bearer expired"}, 200, ""},
	} {
		request := pdktest.Request{Path: test.path}
		for _, value := range test.sent {
			request.Header = append(request.Header, [2]string{"authorization", value})
		}

		r := pdktest.Build(t, pdktest.Options{Plugin: keyauth.Plugin, Config: test.config, View: newView(t)}).Do(request)
		if r.Status != test.status {
			t.Errorf("%s: status = %d, want %d", test.name, r.Status, test.status)
		}
		if got := r.Get("WWW-Authenticate"); r.Status == 401 && test.config == on && got != "Key, Bearer" {
			t.Errorf("%s: challenge = %q, want both schemes", test.name, got)
		}
		if r.Called && r.Upstream.Get("Authorization") != test.upstream {
			t.Errorf("%s: the upstream gets %q, want %q", test.name, r.Upstream.Get("Authorization"), test.upstream)
		}
	}
}
