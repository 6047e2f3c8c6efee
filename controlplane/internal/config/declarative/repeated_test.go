package declarative

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
)

func repeatedIn(t *testing.T, text string) (string, error) {
	sp := splitter{
		source:  &documentSource{ctx: t.Context(), r: strings.NewReader(text)},
		isKind:  func(name string) bool { return name == "l" },
		codec:   spool.NewCodec(),
		onLarge: func() {},
	}
	_, err := sp.read()
	return fmt.Sprint(sp.source.repeated), err
}

func TestRepeatedKeys(t *testing.T) {
	for text, want := range map[string]string{
		`{"l":[{"a":1},{"a":1}],"a":{"a":1}}`:               "",
		`{"l":[1],"l":[2],"l":[]}`:                          "l",
		`{"l":[{},{"l":[{"a":1,"\u0061":2}]}]}`:             "l[2].l[1].a",
		`{"l":[{"c":{"d":[0,{"e":1,"e":2}]}}],"f":1,"f":2}`: "l[1].c.d[2].e",
		`{"l":[{"c":{"e":1,"e": 1},"g":"a","g":"a"}]}`:      "",
		`{"_comment":1,"_comment":2}`:                       "",
	} {
		t.Run(text, func(t *testing.T) {
			for _, size := range []string{"small", "large"} {
				if got, err := repeatedIn(t, text); err != nil || got != want {
					t.Errorf("as a %s document: got %s, %v, want %s", size, got, err, want)
				}
				ForceSplit(t)
			}
		})
	}
}

// FuzzRepeatedKeys checks that splitting hides no key with two values. It may refuse a long list that is given twice.
func FuzzRepeatedKeys(f *testing.F) {
	f.Add(`"l":[{"l":[1,{"a":[],"a":{}}],"b":{"c":1,"c":2}},2],"l":[]`)
	f.Fuzz(func(t *testing.T, members string) {
		text := "{" + members + "}"
		// The splitter compares values without their white space and the escapes in their keys.
		want, errWhole := repeatedIn(t, text)
		ForceSplit(t)
		if got, err := repeatedIn(t, text); err == nil && errWhole == nil && got == "" && want != "" && !strings.ContainsAny(text, " \t\r\n\\") {
			t.Errorf("%q: got no key, want %s", text, want)
		}
	})
}
