package hmacauth_test

import (
	"crypto/md5"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
)

// In each spelling of a signed digest, the signed body passes and no other does.
func TestSignedDigests(t *testing.T) {
	const body = `{"amount":1}`
	encode := base64.StdEncoding.EncodeToString
	sum256 := sha256.Sum256([]byte(body))
	sum512 := sha512.Sum512([]byte(body))
	sumMD5 := md5.Sum([]byte(body))

	p := buildForBob(t, "")
	send := func(name, value, body string, signed bool) int {
		authorization := authorizationHeader("date", "date: "+now, "s3cret")
		if signed {
			authorization = authorizationHeader("date "+name, "date: "+now+"\n"+name+": "+value, "s3cret")
		}
		r := datedRequest("/", authorization, [2]string{name, value})
		r.Method = "POST"
		r.Body = body
		return p.Do(r).Status
	}

	for _, header := range [][2]string{
		{"digest", "SHA-256=" + encode(sum256[:])},
		{"Digest", "sha-256=" + strings.TrimRight(encode(sum256[:]), "=")},
		{"digest", fmt.Sprintf("SHA-256=%x", sum256)},
		{"digest", "UNIXsum=30637, SHA-512=" + encode(sum512[:])},
		{"content-digest", "sha-256=:" + encode(sum256[:]) + ":"},
		{"content-md5", encode(sumMD5[:])},
	} {
		for sent, want := range map[string]int{body: 200, `{"amount":9}`: 401, body + " ": 401, "": 401} {
			if got := send(header[0], header[1], sent, true); got != want {
				t.Errorf("%s with the body %q: got %d, want %d", header, sent, got, want)
			}
		}
		if got := send(header[0], header[1], "other", false); got != 200 {
			t.Errorf("%s, not signed: got %d, want 200", header, got)
		}
	}

	for _, value := range []string{"UNIXsum=30637", "SHA-256=", ""} {
		if got := send("digest", value, body, true); got != 401 {
			t.Errorf("digest %q: got %d, want 401", value, got)
		}
	}
}
