package record_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
)

func withSecrets(x *pdk.Exchange) *pdk.Exchange {
	x.Secrets.Workspace = pdk.NewSecretNames([]string{"api_key", "code"}, false)
	x.Secrets.Add("sent/secret")
	return x
}

func TestRedactURL(t *testing.T) {
	for _, c := range [][2]string{
		{"/a=b/api_key=c", ""},
		{"/?a=1&&b&c=%zz&api_key=&xapi_key=1&code=US", ""},
		{"/?api_key=1", "/?api_key=*"},
		{"/?a=1&API-KEY=2&api%5Fkey=3&b", "/?a=1&API-KEY=*&api%5Fkey=*&b"},
		{"/?code=0123456789abcdef", "/?code=*"},
		{"/#api_key=1&a=2", "/#api_key=*&a=2"},
		{"/#/page?api_key=1", "/#/page?api_key=*"},
		{"/?a=1#api_key=2", "/?a=*"},
		{"/?rd=%2F%3Fapi_key%3D1&next=%2F%3Fa%3D1", "/?rd=*&next=%2F%3Fa%3D1"},
		{"/?rd=%2F%3Frd%3D%252F%253Fapi_key%253D1", "/?rd=*"},
		{"/?a=sent%2Fsecret&b=my-sent/secret", "/?a=*&b=my-*"},
	} {
		want := strings.ReplaceAll(c[1], "*", record.Redacted)
		if want == "" {
			want = c[0]
		}
		if got := record.RedactURL(withSecrets(new(pdk.Exchange)), c[0]); got != want {
			t.Errorf("RedactURL(%q) = %q, want %q", c[0], got, want)
		}
	}
}

func TestClientCannotHideOtherArguments(t *testing.T) {
	x := withSecrets(new(pdk.Exchange))
	x.Request.RawQuery = "q=sent/secret&api_key=sent/secret"
	if got, want := record.RedactQuery(x, x.Request.RawQuery), "q=sent/secret&api_key=REDACTED"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRedactBody(t *testing.T) {
	const part = "--b\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n1\r\n--b\r\nContent-Disposition: form-data; name=\"api_key\"\r\n\r\n"
	for _, c := range []struct{ contentType, body, want string }{
		{"application/json", ` {"a":1, "api_key" : "k\"", "code":404,"b":{"api_key":2}}`, ` {"a":1, "api_key" : "*", "code":404,"b":{"api_key":2}}`},
		{"application/json", `{"api_key":"k","a":"is sent/secret, and cut of`, `{"api_key":"*","a":"is *, and cut of`},
		{"application/x-www-form-urlencoded", "a=sent%2Fsecret&api_key=k&b", "a=*&api_key=*&b"},
		{"multipart/form-data; boundary=b", part + "k\r\n--b--\r\n", part + "*\r\n--b--\r\n"},
		{"text/plain", "no secret", "no secret"},
	} {
		x := withSecrets(new(pdk.Exchange))
		x.Request.Header.Set("Content-Type", c.contentType)
		if got, want := record.RedactBody(x, c.body), strings.ReplaceAll(c.want, "*", record.Redacted); got != want {
			t.Errorf("RedactBody(%q) = %q, want %q", c.body, got, want)
		}
	}
}

func FuzzRedact(f *testing.F) {
	f.Add(`{"api_key":"a`, "a=1")
	f.Add(" {\"code\"\n:[", "#&=%")
	f.Fuzz(func(t *testing.T, body, args string) {
		x := withSecrets(new(pdk.Exchange))
		record.RedactBody(x, body)
		if got := record.RedactURL(x, "/?"+args+"&api_key=k"); !strings.HasSuffix(got, "&api_key=REDACTED") {
			t.Errorf("got %q, want the key masked", got)
		}
	})
}

func TestMaskedEntryDoesNotAllocate(t *testing.T) {
	x := withSecrets(proxiedExchange())
	x.Request.RawQuery = "a=1&api_key=k"
	x.Request.Header.Add("Api-Key", "k")
	b := record.Append(nil, x)
	if n := testing.AllocsPerRun(100, func() { b = record.Append(b[:0], x) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// BenchmarkAppendMasked is BenchmarkAppend on a route with key-auth.
func BenchmarkAppendMasked(b *testing.B) {
	x := proxiedExchange()
	x.Secrets.Workspace = pdk.NewSecretNames([]string{"apikey"}, false)
	x.Secrets.Add("0123456789abcdef0123456789abcdef")
	out := record.Append(nil, x)
	b.ReportAllocs()
	for b.Loop() {
		out = record.Append(out[:0], x)
	}
}
