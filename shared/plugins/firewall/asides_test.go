package firewall

import (
	"strings"
	"testing"
)

// All sentences but the first are model-written.
func TestAsidesAreNoCalls(t *testing.T) {
	p := newFirewall(t, nil)
	for _, text := range []string{
		"I could not sleep (again) last night.", "I can't sleep (again)", "We went to sleep (8 hours, at last)", "He fell asleep (twice)",
		"Bring at least (I think) two", "Here is a quote (attached) for you", "Our immune system (mostly) copes", "Please confirm (by e-mail) today",
	} {
		for _, place := range []string{"JSON", "form", "text"} {
			if r := p.Do(places[place](text)); !r.Called {
				t.Errorf("%q in %s: got %d (%s), want it to pass", text, place, r.Status, r.Exchange.Ending.Reason)
			}
		}
	}
}

// A call with only words as its arguments still counts wherever an expression can begin.
func TestCallsAreNoAsides(t *testing.T) {
	p := newFirewall(t, nil)
	for _, tt := range []struct {
		rule, call string
		starts     []string
	}{
		{"942160", "sleep (id)", []string{
			"", "not ", "1 or ", "1 OR NOT not ", "1or ", "1e0or ", "x'or ", "a+", "a + ", "a,", "a/*!or*/", "1 /*!50000or*/ ", "1 or -- a\n", "1 or # a b\n",
			"1 or /* a */ ", "1 or  ", "1 or\t", "1 %6fr ", "1 xor ", "a div ", "a rlike ", "a between ", "a order by ", "a group by a having ", "1;do ",
			"case when ", "1 union select all ", "select high_priority ", "I could not sleep (again) or ",
		}},
		{"942160", "", []string{"could not sleep (5)", "could not sleep(id)", "could not sleep (a(b))", "could not sleep ('a')"}},
		{"942151", "pg_sleep (id)", []string{"a ", "1; select "}},
		{"942151", "ascii (name)", []string{"a similar to ", "a at time zone ", "1 print ", "1 if ", "a limit "}},
		{"933160", "system (id)", []string{"", "<?php ", "a; ", "echo ", "1 and ", "a . ", "return "}},
		{"941390", "alert (a)", []string{"", "';", "a - ", "void ", "typeof ", "a in ", "for (let a of "}},
	} {
		for _, start := range tt.starts {
			if r := p.Do(places["JSON"](start + tt.call)); !strings.Contains(r.Exchange.Ending.Reason, tt.rule) {
				t.Errorf("%q: got %d (%s), want %s to match", start+tt.call, r.Status, r.Exchange.Ending.Reason, tt.rule)
			}
		}
	}
}
