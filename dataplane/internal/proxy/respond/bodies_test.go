package respond

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// bodyKinds generate bodies of a size. Besides ordinary text, they have the most literals, the most matches
// and the longest matches.
var bodyKinds = map[string]func(r *rand.Rand, size int) []byte{
	"json": repeatUntilFull(func(b []byte, r *rand.Rand) []byte {
		return fmt.Appendf(
			b,
			`{"id":"%08x-%04x-4%03x","customer":{"name":%q,"email":"%s@example.com"},"total":%.2f,"paid":%t,"created_at":"2026-%02d-%02dT%02d:%02d:00Z","note":%q},`,
			r.Uint32(),
			r.IntN(1<<16),
			r.IntN(1<<12),
			phrase(r, 2),
			phrase(r, 1),
			r.Float64()*500,
			r.IntN(4) > 0,
			1+r.IntN(12),
			1+r.IntN(28),
			r.IntN(24),
			r.IntN(60),
			phrase(r, r.IntN(12)),
		)
	}),
	"html": repeatUntilFull(func(b []byte, r *rand.Rand) []byte {
		return fmt.Appendf(b,
			"<li class=\"card card-%s\">\n  <a href=\"/products/%d\"><img src=\"/images/%x.webp\" alt=%q></a>\n  <h3>%s</h3>\n  <p>%s.</p>\n</li>\n",
			phrase(r, 1), r.IntN(100000), r.Uint32(), phrase(r, 2), phrase(r, 3), phrase(r, 5+r.IntN(40)))
	}),
	"random": repeatUntilFull(func(b []byte, r *rand.Rand) []byte { return append(b, byte(r.Uint32())) }),
	"tokens": repeatUntilFull(func(b []byte, r *rand.Rand) []byte {
		n := byte(r.Uint32())
		return append(b, n, n*3, n*5, n*7, n*11, n*13)
	}),
	"zeros": func(_ *rand.Rand, size int) []byte { return make([]byte, size) },
}

func repeatUntilFull(add func([]byte, *rand.Rand) []byte) func(*rand.Rand, int) []byte {
	return func(r *rand.Rand, size int) []byte {
		b := make([]byte, 0, size)
		for len(b) < size {
			b = add(b, r)
		}
		return b[:size]
	}
}

var words = strings.Fields(`the of and to in for with is on that by this from your our new all order delivery free price product customer
	quality service available size color black white small large cotton leather steel wooden kitchen garden office travel winter summer
	classic modern light strong designed made perfect everyday return within days shipping warranty includes please leave front door
	address number payment received account update review rating excellent comfortable material washable battery wireless portable`)

// phrase returns n words, of which the first in the list are the most frequent, as in prose.
func phrase(r *rand.Rand, n int) string {
	list := make([]string, n)
	for i := range list {
		list[i] = words[r.IntN(1+r.IntN(len(words)))]
	}
	return strings.Join(list, " ")
}
