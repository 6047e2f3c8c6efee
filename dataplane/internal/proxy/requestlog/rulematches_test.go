package requestlog

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// storeMatches adds r with the matches to a buffer. It returns the stored record and the matches of its JSON form.
func storeMatches(t *testing.T, r *Record, matches []pdk.RuleMatch) (*Record, []pdk.RuleMatch) {
	t.Helper()
	r.RuleMatches = EncodeRuleMatches(matches)
	b := New(1)
	b.Add(r)
	stored := b.Find(&Query{Limit: 1})[0]

	text, err := stored.encode()
	if err != nil {
		t.Fatal(err)
	}
	var shown struct {
		Matches []pdk.RuleMatch `json:"rule_matches"`
	}
	if err := json.Unmarshal(text, &shown); err != nil {
		t.Fatal(err)
	}
	if len(shown.Matches) == 0 && strings.Contains(string(text), "rule_matches") {
		t.Errorf("got %s, want no rule_matches", text)
	}
	return stored, shown.Matches
}

func TestOrdinaryRecordKeepsEveryMatch(t *testing.T) {
	var matches []pdk.RuleMatch
	for i := range pdk.MaxRuleMatches {
		matches = append(matches, pdk.RuleMatch{
			Rule:      942100 + i,
			Message:   "SQL Injection Attack Detected via libinjection\nand a second line",
			Part:      "argument json.items.*.note",
			Exclusion: json.RawMessage(`{"rule":942100,"argument":"json.items.*.note"}`),
		})
	}
	r := record(1, Refused, 403, "orders")
	r.Reason = strings.Repeat("r", MaxReason)
	r.Path = strings.Repeat("p", maxPath)

	_, got := storeMatches(t, r, append(matches, pdk.RuleMatch{Exclusion: json.RawMessage("not JSON")}))
	if diff := cmp.Diff(matches, got); diff != "" {
		t.Errorf("rule_matches (-want +got):\n%s", diff)
	}
}

func TestMatchesShareTheLimitOfTheirRecord(t *testing.T) {
	const allocationHeader = 8 // of an object above 512 bytes that has pointers
	if size := int(reflect.TypeFor[entry]().Size()) + allocationHeader + maxText; size > 4<<10 {
		t.Errorf("an entry takes up to %d bytes, want at most 4 KiB", size)
	}

	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		r := record(1, Refused, 403, "orders")
		r.NumTries = uint8(random.IntN(MaxTries + 1))
		length := random.IntN(2000)
		r.eachString(func(s *string, _ int) { *s += strings.Repeat("s", length) })
		matches := make([]pdk.RuleMatch, random.IntN(pdk.MaxRuleMatches+1))
		for i := range matches {
			matches[i] = pdk.RuleMatch{Rule: i, Message: strings.Repeat("é", random.IntN(450)), Exclusion: json.RawMessage("{}")}
		}

		stored, got := storeMatches(t, r, matches)
		size := stored.copyStrings()
		if size > maxText {
			t.Fatalf("a record has %d bytes of text, want at most %d", size, maxText)
		}
		if len(got) > 0 && !cmp.Equal(got, matches[:len(got)]) {
			t.Fatalf("kept %v, want the first of %v", got, matches)
		}
		if dropped := matches[len(got):]; len(dropped) > 0 && size+len(EncodeRuleMatches(dropped[:1])) <= maxText {
			t.Fatalf("match %d was dropped from a record with only %d bytes of text", len(got), size)
		}
	}
}

func TestNoMatchesAllocateNothing(t *testing.T) {
	r := record(1, Refused, 403, "orders")
	if n := testing.AllocsPerRun(100, func() { r.RuleMatches = EncodeRuleMatches(nil) }); n != 0 {
		t.Errorf("EncodeRuleMatches(nil) allocates %v times, want 0", n)
	}
}
