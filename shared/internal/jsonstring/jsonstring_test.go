package jsonstring

import "testing"

func TestStyles(t *testing.T) {
	const (
		input  = "a\"\\\n\x00\b\f\x1f<é\u2028\ufffd😀" + "\r\t/\x7f\xe2\x82z"
		common = `x"a\"\\\n\u0000\u0008\u000c\u001f<é` + "\u2028\ufffd😀"
	)
	for _, c := range []struct {
		name  string
		style *Style
		rest  string
	}{
		{"Canonical", Canonical, `\r\t/` + "\x7f\ufffd\ufffd"},
		{"Log", Log, `\r\t/\u007f` + "\ufffd\ufffd"},
		{"Message", Message, `\r\t/\u007f` + "\xe2\x82"},
		{"Script", Script, `\u000d\u0009\/` + "\x7f\xe2\x82"},
	} {
		want := common + c.rest + `z"`
		if got := c.style.AppendQuoted([]byte("x"), input); string(got) != want {
			t.Errorf("%s: got %q, want %q", c.name, got, want)
		}
	}
}
