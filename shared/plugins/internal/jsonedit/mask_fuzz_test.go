package jsonedit

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// A stream yields what Apply does, apart from white space, and fails if the text is invalid.
func FuzzMaskStream(f *testing.F) {
	for _, text := range []string{`[ {"a" : {"b":[1, {}]}, "c":{"d": [ ]}}, [{"a.b":1,"a":[{"b":2}]}] ]`, `{"a":{"b":1,"b":2},"a.b":3}`, `[]`, `[1] 2`} {
		for n := range len(text) {
			f.Add(text[:n+1], "a.b", n%2 == 0)
		}
		f.Add(text, "a", true)
	}
	f.Fuzz(func(t *testing.T, text, name string, replaces bool) {
		m := NewMask([]string{name})
		if !m.mayApply([]byte(text)) || strings.HasPrefix(text, "\ufeff") {
			return
		}
		var values Values
		if replaces {
			values = func(int) []byte { return []byte(`"x"`) }
		}

		x := new(pdk.Exchange)
		streamed, streamErr := io.ReadAll(m.Stream(x, []byte(text), iotest.OneByteReader(strings.NewReader(text)), values))
		applied, _, err := m.Apply(x, []byte(text), values)
		if err != nil || (streamErr == nil) != json.Valid([]byte(text)) {
			t.Fatalf("%q: Apply returned %v, and the stream %v", text, err, streamErr)
		}

		var want bytes.Buffer
		if streamErr == nil && (json.Compact(&want, applied) != nil || want.String() != string(streamed)) {
			t.Errorf("%q: the stream has %q, and Apply returned %q", text, streamed, applied)
		}
	})
}
