package literal_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/match/literal"
)

// join returns up to n random parts.
func join(r *rand.Rand, n int, parts ...string) string {
	var b strings.Builder
	for range r.IntN(n + 1) {
		b.WriteString(parts[r.IntN(len(parts))])
	}
	return b.String()
}

func newFilter(patterns []*regexp.Regexp) literal.Filter[*regexp.Regexp] {
	return literal.NewFilter(patterns, func(re *regexp.Regexp) []literal.Clause { return literal.Required(re.String()) })
}

// checkFilter checks that the filter offers every matching pattern, once and in order.
func checkFilter(t *testing.T, f *literal.Filter[*regexp.Regexp], patterns []*regexp.Regexp, subject string) {
	t.Helper()
	var offered []*regexp.Regexp
	f.IndexFunc(subject, func(re *regexp.Regexp) bool {
		offered = append(offered, re)
		return false
	})

	fails := func(re *regexp.Regexp) bool { return !re.MatchString(subject) }
	got := slices.DeleteFunc(offered, fails)
	want := slices.DeleteFunc(slices.Clone(patterns), fails)
	if !slices.Equal(got, want) {
		t.Fatalf("%q matches %q, want %q", subject, got, want)
	}
}

func TestFilterAgreesWithScan(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	letters := []string{"s", "S", "k", "K", "/", "sk", "\u017f", "\u212a", "é", "É", "\ufffd", "\x00", "\n"}
	syntax := append(strings.Fields(`(?i) (?i) (?-i) (?m) ^ ^ $ $ ( ) | ? * + {2} {0,1} . [sS] [^/] \b (sk|/) (/|$)`), letters...)
	letters = append(letters, "\xff")

	for range 60 {
		var patterns []*regexp.Regexp
		for range r.IntN(120) {
			if re, err := regexp.Compile(join(r, 6, syntax...)); err == nil {
				patterns = append(patterns, re)
			}
		}

		f := newFilter(patterns)
		for range 100 {
			checkFilter(t, &f, patterns, join(r, 5, letters...))
		}
	}
}

func TestHostFilterAgreesWithScan(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 3))
	for range 300 {
		names := make([]string, 12)
		for i := range names {
			names[i] = join(r, 1, "*") + "a" + join(r, 3, ".", "b", "B") + join(r, 1, "*")
		}
		f := literal.NewFilter(names, literal.RequiredByHost)

		host := join(r, 4, "a", "A", ".", "b")
		matches := func(name string) bool {
			ok, _ := path.Match(strings.ToLower(name), strings.ToLower(host))
			return ok
		}
		if got, want := f.IndexFunc(host, matches), slices.IndexFunc(names, matches); got != want {
			t.Fatalf("IndexFunc(%q) = %d in %q, want %d", host, got, names, want)
		}
	}
}

func FuzzFilter(f *testing.F) {
	f.Add(`(?i)^(?:/desk(/|$)(.*))`, "/DE\u017f\u212a/1")
	f.Add(`^https://(www|app)\.(a+b){1,2}$`, "https://app.aab")
	f.Fuzz(func(t *testing.T, pattern, subject string) {
		re, err := regexp.Compile(pattern)
		if err != nil {
			return
		}
		patterns := slices.Repeat([]*regexp.Regexp{re}, 10) // the copies spread over the clauses
		filter := newFilter(patterns)
		checkFilter(t, &filter, patterns, subject)
	})
}

func TestFilterOffersFewPatterns(t *testing.T) {
	var patterns []*regexp.Regexp
	for i := range 500 {
		patterns = append(patterns, regexp.MustCompile(fmt.Sprintf(`(?i)^https://t%d-\w+\.a-long-shared-name\.example$`, i)))
	}
	f := newFilter(patterns)

	const subject = "https://T499-x.a-long-shared-name.example"
	tested := 0
	got := f.IndexFunc(subject, func(re *regexp.Regexp) bool {
		tested++
		return re.MatchString(subject)
	})
	if got != 499 || tested > 2 {
		t.Errorf("IndexFunc() = %d after %d tests, want 499 after at most 2", got, tested)
	}

	if n := testing.AllocsPerRun(10, func() { f.IndexFunc(subject, func(*regexp.Regexp) bool { return false }) }); n > 0 {
		t.Errorf("IndexFunc() allocates %v times, want 0", n)
	}
}

func TestOverlapMissesNoSharedSubject(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	draw := func() literal.Literal {
		return literal.Literal{Text: join(r, 4, "a", "b", "A"), AtStart: r.IntN(4) > 0, AtEnd: r.IntN(3) == 0}
	}
	isWanted := func(v int) bool { return v == 1 }

	apart := 0
	for range 500 {
		own := draw()
		mine := literal.Index[int]{}.With(own, 1)
		x := literal.Index[int]{}.With(draw(), 2).With(draw(), 2).With(draw(), 1)
		if x.MayOverlap(own, isWanted) {
			continue
		}

		apart++
		for range 100 {
			subject := join(r, 6, "a", "b")
			if mine.AppendFound(nil, subject) != nil && slices.Contains(x.AppendFound(nil, subject), 1) {
				t.Fatalf("MayOverlap(%+v) = false, but %q has both literals", own, subject)
			}
		}
	}
	if apart < 50 {
		t.Errorf("MayOverlap was false %d times of 500, want at least 50", apart)
	}
}

func TestIndexAgreesWithMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var x literal.Index[int]
	want := map[literal.Literal]int{}
	for i := range 1000 {
		l := literal.Literal{Text: join(r, 4, "a", "b"), AtStart: r.IntN(2) == 0, AtEnd: r.IntN(2) == 0}
		value := i * r.IntN(2)
		next := x.With(l, value) // must not change x

		if got := x.Get(l); got != want[l] {
			t.Fatalf("Get(%+v) = %d, want %d", l, got, want[l])
		}
		got := slices.Sorted(slices.Values(x.AppendAll(nil)))
		if !slices.Equal(got, slices.Sorted(maps.Values(want))) {
			t.Fatalf("AppendAll() = %v, want the values of %v", got, want)
		}

		x = next
		want[l] = value
		if value == 0 {
			delete(want, l)
		}
	}

	for l := range want {
		x = x.With(l, 0)
	}
	if !x.IsEmpty() {
		t.Error("IsEmpty() = false after every literal was removed")
	}
}
