package record

import (
	"bytes"
	"testing"
)

func TestEveryByteAtEveryPosition(t *testing.T) {
	const text = "@AZ[`az{ ~Content-Type:09"
	for size := range len(text) + 1 {
		for at := range size {
			for c := range 256 {
				s := text[:at] + string([]byte{byte(c)}) + text[at+1:size]
				for _, lower := range []bool{false, true} {
					want := appendEscaping([]byte(`X"`), s, lower)
					if got := appendText([]byte(`X"`), s, lower); !bytes.Equal(got, want) {
						t.Fatalf("%q, lower %v: got %q, want %q", s, lower, got, want)
					}
					if got := appendQuoted([]byte("X"), s, lower); string(got) != string(want)+`"` {
						t.Fatalf("%q, lower %v, quoted: got %q, want %q and a quote", s, lower, got, want)
					}
				}
			}
		}
	}
}
