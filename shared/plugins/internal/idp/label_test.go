package idp

import "testing"

func TestLabel(t *testing.T) {
	for _, c := range []struct {
		claims []string
		want   string
	}{
		{[]string{`{"sub":"1","email":"a@x","preferred_username":"ann"}`}, "ann"},
		{[]string{"", `{"sub":"1"}`, `{"email":"a@x"}`}, "a@x"},
		{[]string{`{"sub":"1","email":"a@x","email_verified":true}`}, "a@x"},
		{[]string{`{"sub":"1","email":"a@x","email_verified":"true"}`}, "a@x"},
		{[]string{`{"sub":"1","email":"boss@x","email_verified":false}`}, "1"},
		{[]string{`{"sub":"1","email":"boss@x"}`, `{"email_verified":"false"}`}, "1"},
		{[]string{`{"sub":"1","upn":"ann@corp","unique_name":"CORP-ann","email":"a@x"}`}, "ann@corp"},
		{[]string{`{"sub":"1","unique_name":"live.com#a@x"}`}, "live.com#a@x"},
		{[]string{`{"sub":42,"username":{"a":1},"email":null}`}, "42"},
		{[]string{`{"sub":"the-token","client_id":"billing"}`}, "billing"},
		{[]string{`{"act":{"sub":"other"},"jti":"x"}`, "null", `"sub"`}, ""},
	} {
		if got := Label("the-token", c.claims...); got != c.want {
			t.Errorf("Label(%q) = %q, want %q", c.claims, got, c.want)
		}
	}
}
