package auth

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// HideScheme hides a header such as Authorization if it has a scheme, such as Basic. With another scheme, it is meant
// for another plugin or for the upstream.
func HideScheme(x *pdk.Exchange, header, scheme string) {
	x.HideHeaderFunc(func(f *pdk.Field) bool {
		if !pdk.EqualFold(f.Name, header) {
			return false
		}
		value := strings.TrimLeft(f.Value, " \t\"")
		return len(value) > len(scheme) && pdk.EqualFold(value[:len(scheme)], scheme) && value[len(scheme)] == ' '
	})
}

// attemptWithHidden calls attempt with the headers that earlier plugins have hidden, and then hides them again.
// For example, a bearer token that oauth2 has hidden and refused may be valid for openid-connect.
//
// It is not inlined, because its frame would double the stack that an idle connection keeps.
//
//go:noinline
func attemptWithHidden(x *pdk.Exchange, attempt func(x *pdk.Exchange) (Failure, error)) (Failure, error) {
	hidden := x.HiddenHeader()
	h := &x.Request.Header
	shown := make([]pdk.Field, 0, 4)
	hidden.DelFunc(func(f *pdk.Field) bool {
		if h.Has(f.Name) {
			return false
		}
		shown = append(shown, *f)
		return true
	})
	for _, f := range shown {
		h.Add(f.Name, f.Value)
	}

	failure, err := attempt(x)

	// A plugin that has hidden a header itself may have set it again for the upstream.
	shown = slices.DeleteFunc(shown, func(f pdk.Field) bool { return slices.Contains(hidden.Fields(), f) })
	x.HideHeaderFunc(func(f *pdk.Field) bool { return slices.Contains(shown, *f) })
	return failure, err
}
