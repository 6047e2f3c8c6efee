package idp

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
	"golang.org/x/net/http/httpguts"
)

// FindClaim returns the claim at path in the first of the JSON objects that has it.
func FindClaim(path []string, objects ...string) gjson.Result {
	for _, object := range objects {
		if object == "" || len(path) == 0 {
			continue
		}
		v := gjson.Parse(object)
		for _, name := range path {
			if v.Type != gjson.JSON { // only objects and arrays have members; gjson would otherwise parse a string's content as JSON
				v = gjson.Result{}
				break
			}
			v = v.Get(gjson.Escape(name))
		}
		if v.Type != gjson.Null {
			return v
		}
	}
	return gjson.Result{}
}

// ClaimValues returns the elements of an array, or the words of a scalar. It returns nil only if the claim
// is absent.
func ClaimValues(v gjson.Result) []string {
	if v.Type == gjson.Null {
		return nil
	}
	if v.Type != gjson.JSON {
		return strings.FieldsFunc(v.String(), func(c rune) bool { return c == ' ' })
	}
	values := []string{}
	for _, element := range v.Array() {
		if element.Type != gjson.JSON && element.String() != "" {
			values = append(values, element.String())
		}
	}
	return values
}

// Satisfies reports whether the claim values in have include every word of a required entry.
// The entry also matches as a whole, because a group name may contain spaces.
func Satisfies(have []string, entry string) bool {
	if slices.Contains(have, entry) {
		return true
	}

	words := strings.Fields(entry)
	isMissing := func(word string) bool { return !slices.Contains(have, word) }
	return len(words) > 0 && !slices.ContainsFunc(words, isMissing)
}

// SatisfiesAny reports whether the claim values in have satisfy one of the required entries.
func SatisfiesAny(have, required []string) bool {
	return slices.ContainsFunc(required, func(entry string) bool { return Satisfies(have, entry) })
}

// TimeClaim returns a claim such as exp in Unix seconds, or 0 if it is absent.
func TimeClaim(object string, path ...string) (int64, error) {
	switch v := FindClaim(path, object); v.Type {
	case gjson.Null:
		return 0, nil
	case gjson.Number:
		return int64(min(max(v.Num, 1), 1<<40)), nil
	}
	return 0, fmt.Errorf("the %s claim is not a number", strings.Join(path, "."))
}

// HeaderValue formats a claim as a header value. It joins arrays with commas and encodes objects in
// base64. A value with control characters becomes "".
func HeaderValue(claim gjson.Result) string {
	switch {
	case claim.IsObject():
		return base64.StdEncoding.EncodeToString([]byte(claim.Raw))
	case claim.IsArray():
		var values []string
		for _, element := range claim.Array() {
			values = append(values, HeaderValue(element))
		}
		return strings.Join(values, ", ")
	case httpguts.ValidHeaderFieldValue(claim.String()):
		return claim.String()
	}
	return ""
}

// SplitHeaderSpec reads a header name, or Kong's authorization:bearer and authorization:basic.
func SplitHeaderSpec(spec string) (name, scheme string) {
	switch name, suffix, _ := strings.Cut(spec, ":"); strings.ToLower(suffix) {
	case "bearer":
		return http.CanonicalHeaderKey(name), "Bearer "
	case "basic":
		return http.CanonicalHeaderKey(name), "Basic "
	}
	return spec, ""
}
