package pdk

import "slices"

// HideHeader removes a header that holds a credential from the request, so that no upstream gets it. Unlike a deleted
// header, it still serves to authenticate, count and balance the request; see [Exchange.HeaderWith].
func (x *Exchange) HideHeader(name string) {
	x.HideHeaderFunc(func(f *Field) bool { return EqualFold(f.Name, name) })
	x.Request.Header.Del(name) // the other spellings
}

// HideHeaderFunc is like [Exchange.HideHeader], for the fields for which hide returns true.
//
// For bundled plugins.
func (x *Exchange) HideHeaderFunc(hide func(f *Field) bool) {
	x.Request.Header.DelFunc(func(f *Field) bool {
		if !hide(f) {
			return false
		}
		x.hiddenHeader.Add(f.Name, f.Value)
		return true
	})
}

// HiddenHeader returns the fields that [Exchange.HideHeader] has removed.
//
// For bundled plugins.
func (x *Exchange) HiddenHeader() *Header { return &x.hiddenHeader }

// HeaderWith returns the request's headers, or the hidden ones if only those have the name. It is for code that
// tells callers apart by a header, and does not pass the value on.
//
// For bundled plugins.
func (x *Exchange) HeaderWith(name string) *Header {
	h := &x.Request.Header
	hidden := &x.hiddenHeader
	if hidden.Has(hidden.ResolveName(name)) && !h.Has(h.ResolveName(name)) {
		return hidden
	}
	return h
}

// HideQueryArg is like [Exchange.RemoveQueryArg], for an argument that holds a credential.
func (x *Exchange) HideQueryArg(name string) {
	if QueryCount(x.Upstream.RawQuery, name) > 0 {
		x.hiddenArgs = append(x.hiddenArgs, name)
	}
	x.RemoveQueryArg(name)
}

// IsHiddenQueryArg reports whether [Exchange.HideQueryArg] has removed an argument. Request.RawQuery still has it.
//
// For bundled plugins.
func (x *Exchange) IsHiddenQueryArg(name string) bool { return slices.Contains(x.hiddenArgs, name) }
