package payload_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

func TestAcceptsEncoding(t *testing.T) {
	for header, want := range map[string]struct{ accepted, byName bool }{
		"":                 {},
		"br, identity":     {},
		"gzip":             {true, true},
		"br, GZIP ; Q=0.5": {true, true},
		"x-gzip":           {true, true},
		"gzip;q=0.000":     {},
		"gzip;q=much":      {},
		"*":                {true, false},
		"*;q=0":            {},
		"*, gzip;q=0":      {},
		"*;q=0, gzip":      {true, true},
	} {
		if accepted, byName := payload.AcceptsEncoding(header, "gzip"); accepted != want.accepted || byName != want.byName {
			t.Errorf("%q: got %v and %v, want %+v", header, accepted, byName, want)
		}
	}
}

var offered = []string{"zstd", "br", "gzip"}

// Each header is written from weights in thousandths, which give the expected choice without parsing.
func TestPreferredEncoding(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		names := []string{"zstd", "br", "gzip", "deflate", "identity", "*"}
		random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		weights := map[string]int{}
		var entries []string
		for _, name := range names[:random.IntN(len(names)+1)] {
			weights[name] = []int{0, 1, 500, 1000}[random.IntN(4)]
			entry := fmt.Sprintf([]string{"%s;q=%g", " %s ; Q=%.3f"}[random.IntN(2)], name, float64(weights[name])/1000)
			entries = append(entries, strings.TrimSuffix(entry, ";q=1"))
		}

		var ranking []int
		for _, name := range append(slices.Clone(offered), "identity") {
			weight, listed := weights[name]
			if !listed {
				weight = weights["*"]
			}
			ranking = append(ranking, weight)
		}
		want := slices.Index(ranking, slices.Max(ranking))
		if want == len(offered) || ranking[want] == 0 {
			want = -1
		}

		header := strings.Join(entries, ",")
		if got := payload.PreferredEncoding(header, offered); got != want {
			t.Fatalf("PreferredEncoding(%q) = %d, want %d", header, got, want)
		}
	}
}

// FuzzPreferredEncoding checks that the choice is acceptable, and that only a preference for identity prevents one.
func FuzzPreferredEncoding(f *testing.F) {
	for _, seed := range []string{"", "gzip, deflate, br, zstd", "*;q=0.5, identity", "br;q=NaN, zstd;q=-1, x-gzip;q=Inf", ";=,,;q"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, header string) {
		accepts := func(coding string) bool {
			accepted, _ := payload.AcceptsEncoding(header, coding)
			return accepted
		}

		i := payload.PreferredEncoding(header, offered)
		if i >= 0 && !accepts(offered[i]) {
			t.Errorf("%q: chose %s, which it does not accept", header, offered[i])
		}
		if i < 0 && slices.ContainsFunc(offered, accepts) && !accepts("identity") {
			t.Errorf("%q: chose nothing", header)
		}
	})
}
