package jsonedit

import (
	"encoding/json"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Edits fail or yield valid JSON, and never modify their input.
func FuzzDocument(f *testing.F) {
	f.Add(`{"a":[{"b":[ ]},{"b":"x"},1],"a":{}}`, "a[*].b", "a[*].c.d")
	f.Add(`[[1],{`, "[1][1]", "[2].a")
	f.Fuzz(func(t *testing.T, text, from, to string) {
		paths, err := ParseAll([]string{from, to}, false)
		if err != nil {
			return
		}
		body := []byte(text)
		d := Open(new(pdk.Exchange), body)
		d.Add(paths[0], []byte("1"))
		d.Append(paths[0], []byte("2"))
		if move, err := ParseMove(paths[0], to, false); err == nil {
			d.Rename(move)
		}
		d.Replace(paths[0], []byte("3"))
		d.Remove(paths[:1])
		d.Keep(paths)
		result, err := d.Close()
		if string(body) != text || (err == nil && !json.Valid(result)) {
			t.Errorf("got %q, and the input became %q", result, body)
		}
	})
}
