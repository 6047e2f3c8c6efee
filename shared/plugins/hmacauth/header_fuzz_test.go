package hmacauth

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// FuzzHeader checks three properties of the signature header parser. A header in the documented format
// yields exactly its parameters. Any accepted header parses the same after being rewritten in that
// format. Every parsed value occurs in the input.
func FuzzHeader(f *testing.F) {
	const good = `hmac username="bob", algorithm="hmac-sha256", headers="date request-line", signature="eA=="`
	for _, seed := range []string{
		good, `"` + good + `"`, strings.ToUpper(good), strings.ReplaceAll(good, ", ", ","), good + `, username="eve"`, good + `, realm="a"`,
		strings.Replace(good, "bob", `a, signature=`, 1), strings.Replace(good, `", h`, `" h`, 1),
		`hmac headers="", username="é"`, `hmac username="bob`, `hmac username=bob`, "hmac ", "Basic eA==",
	} {
		f.Add(seed)
	}

	documented := regexp.MustCompile(`^hmac username="([^"]+)", ?algorithm="([^"]*)", ?headers="([^"]*)", ?signature="([^"]*)"$`)
	f.Fuzz(func(t *testing.T, header string) {
		got, ok := parseSignature(header)
		if m := documented.FindStringSubmatch(header); m != nil {
			want := &signature{username: m[1], algorithm: m[2], headers: strings.Split(m[3], " "), value: m[4]}
			if !ok || !reflect.DeepEqual(got, want) {
				t.Fatalf("%q: got %q, %t; want %q", header, got, ok, want)
			}
		}

		if !ok {
			return
		}
		if got.username == "" || len(got.headers) == 0 {
			t.Fatalf("%q was accepted without a username or headers", header)
		}

		names := strings.Join(got.headers, " ")
		for _, value := range []string{got.username, got.algorithm, names, got.value} {
			if value != "" && !strings.Contains(header, `="`+value+`"`) {
				t.Errorf("%q has no parameter with the value %q", header, value)
			}
		}

		canonical := fmt.Sprintf(`hmac username="%s", algorithm="%s", headers="%s", signature="%s"`, got.username, got.algorithm, names, got.value)
		if again, ok := parseSignature(canonical); !ok || !reflect.DeepEqual(again, got) {
			t.Errorf("%q: got %q, %t; want %q", canonical, again, ok, got)
		}
	})
}
