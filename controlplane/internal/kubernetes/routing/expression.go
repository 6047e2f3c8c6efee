// Package routing builds the expressions and priorities of routes. Ingresses and the routes of
// unmanaged Gateways share listeners, so their priorities must be comparable.
package routing

import (
	"fmt"
	"strings"
)

var escaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`, "\t", `\t`)

// Predicate returns an expression that compares a field with any text.
func Predicate(field, operator, value string) string {
	return field + " " + operator + ` "` + escaper.Replace(value) + `"`
}

// AnyOf returns an expression that is true if one of the terms is.
func AnyOf(terms ...string) string {
	if len(terms) == 1 {
		return terms[0]
	}
	return "(" + strings.Join(terms, " || ") + ")"
}

// Hostname returns an expression that matches a field with a hostname. A leading wildcard stands for one
// or more labels.
func Hostname(field, hostname string) string {
	if suffix, wildcard := strings.CutPrefix(hostname, "*"); wildcard {
		return Predicate(field, "=^", suffix)
	}
	return Predicate(field, "==", hostname)
}

// SegmentPrefix returns an expression that matches a path and everything below it. The path must be
// normalized and have no trailing slash, so the root is "".
func SegmentPrefix(path string) string {
	if path == "" {
		return Predicate("http.path", "^=", "/")
	}
	return AnyOf(Predicate("http.path", "==", path), Predicate("http.path", "^=", path+"/"))
}

// Header returns the field for any value of a request header.
func Header(name string) string { return anyValue("http.headers.", strings.ToLower(name)) }

// Query returns the field for any value of a query parameter.
func Query(name string) string { return anyValue("http.queries.", name) }

func anyValue(prefix, name string) string {
	var escaped strings.Builder
	for _, c := range []byte(name) {
		isLetter := c|0x20 >= 'a' && c|0x20 <= 'z' // 0x20 is the bit for lower case
		isDigit := c >= '0' && c <= '9'
		if isLetter || isDigit {
			escaped.WriteByte(c)
		} else {
			fmt.Fprintf(&escaped, "%%%02X", c)
		}
	}
	return "any(" + prefix + escaped.String() + ")"
}
