package ldapauth

import (
	"errors"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"
)

func TestCompleteRanges(t *testing.T) {
	entry := func(text string) *ldap.Entry {
		words := strings.Fields(text)
		return ldap.NewEntry("cn=jo", map[string][]string{words[0]: words[1:]})
	}

	const first = "memberOf;range=0-1 a b"
	for _, test := range []struct {
		name, first, second string
		want                string // "" for an error
	}{
		{"no range", "memberOf a b", "", "a b"},
		{"one range", "memberOf;Range=0-* a", "", "a"},
		{"three ranges", first, "memberOf;range=2-3 c d", "a b c d e"},
		{"entry deleted", first, "", ""},
		{"range missing", first, "memberOf", ""},
		{"range repeated", first, first, ""},
		{"no progress", first, "memberOf;range=2-1", ""},
		{"too large", first, "memberOf;range=2-* " + strings.Repeat("c", maxRangedBytes), ""},
	} {
		e := entry(test.first)
		err := completeRanges(e, "memberof", func(r *ldap.SearchRequest) (*ldap.SearchResult, error) {
			text := map[string]string{"memberof;range=2-*": test.second, "memberof;range=4-*": "memberOf;range=4-* e"}[r.Attributes[0]]
			if text == "" || r.BaseDN != e.DN {
				return nil, ldap.NewError(ldap.LDAPResultNoSuchObject, errors.New("no such object"))
			}
			return &ldap.SearchResult{Entries: []*ldap.Entry{entry(text)}}, nil
		})

		got := strings.Join(e.GetEqualFoldAttributeValues("memberof"), " ")
		denied := !isEntryHiddenError(err)
		if got != test.want || denied != (test.want == "") {
			t.Errorf("%s: got %q, %v, want %q", test.name, got, err, test.want)
		}
	}
}
