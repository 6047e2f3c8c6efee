package ops

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestLineDiff(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ before, after, want string }{
		{``, `"a\n\tb\n"`, "@@ -0,0 +1,2 @@|+a|+    b"},
		{`"a\nb"`, `null`, "@@ -1,2 +0,0 @@|-a|-b"},
		{`["a\nb"]`, `["a\nc"]`, "@@ -1,2 +1,2 @@| a|-b|+c"},
		{`["a\nb"]`, `["a\nb","c"]`, "@@ -1,3 +1,5 @@| [1]| a| b|+[2]|+c"},
		{`["a"]`, `["a","b"]`, ""},
		{`"a"`, `"b\n"`, ""},
		{`1`, `"a\nb"`, ""},
		{``, `"[` + strings.Repeat("1,", longJSON) + `1]"`, ""},
	} {
		if got := strings.Join(lineDiff(json.RawMessage(c.before), json.RawMessage(c.after)), "|"); got != c.want {
			t.Errorf("lineDiff(%s, %s) = %q, want %q", c.before, c.after, got, c.want)
		}
	}
}
