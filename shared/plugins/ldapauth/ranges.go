package ldapauth

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// maxRangedBytes bounds the values of all ranges of an attribute.
const maxRangedBytes = 8 << 20

// completeRanges implements Active Directory's range retrieval. An attribute with many values arrives as
// "memberOf;range=0-1499", and each further range takes a search, until one ends in "*". If e has such a
// range, its attributes are replaced with the whole attribute under its plain name.
func completeRanges(e *ldap.Entry, attribute string, search func(*ldap.SearchRequest) (*ldap.SearchResult, error)) error {
	bounds, part := findRange(e, attribute)
	if bounds == "" {
		return nil
	}

	var values []string
	for next, size := 0, 0; ; {
		low, high, _ := strings.Cut(bounds, "-")
		if low != strconv.Itoa(next) {
			return fmt.Errorf("read %s: got range %q, expected one from %d", attribute, bounds, next)
		}

		for _, v := range part {
			size += len(v) + 1
		}
		if size > maxRangedBytes {
			return fmt.Errorf("read %s: %w", attribute, errTooLong)
		}
		values = append(values, part...)
		if high == "*" {
			e.Attributes = []*ldap.EntryAttribute{{Name: attribute, Values: values}}
			return nil
		}

		last, err := strconv.Atoi(high)
		if err != nil || last < next {
			return fmt.Errorf("read %s: invalid range %q", attribute, bounds)
		}
		next = last + 1

		name := fmt.Sprintf("%s;range=%d-*", attribute, next)
		result, err := search(&ldap.SearchRequest{BaseDN: e.DN, Scope: ldap.ScopeBaseObject, Filter: "(objectClass=*)", Attributes: []string{name}})
		if err != nil {
			return fmt.Errorf("read %s: %s", name, err.Error()) // not wrapped, because some result codes would mean "no groups"
		}
		if len(result.Entries) != 1 {
			return fmt.Errorf("read %s: got %d entries, expected 1", name, len(result.Entries))
		}
		bounds, part = findRange(result.Entries[0], attribute)
	}
}

// findRange returns the bounds, such as "0-1499", and the values of a ranged attribute, if e has one.
func findRange(e *ldap.Entry, attribute string) (bounds string, values []string) {
	for _, a := range e.Attributes {
		if rest, ok := strings.CutPrefix(strings.ToLower(a.Name), strings.ToLower(attribute)+";range="); ok {
			return rest, a.Values
		}
	}
	return "", nil
}
