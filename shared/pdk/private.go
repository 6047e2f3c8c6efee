package pdk

import "slices"

// MarkPrivate names response headers that belong to this caller alone, such as a session
// cookie. Caches must not store them. The response keeps names and does not modify it.
func (r *Response) MarkPrivate(names []string) {
	if r.private != nil {
		names = slices.Concat(r.private, names)
	}
	r.private = names
}

// IsPrivate reports whether MarkPrivate has named a header.
func (r *Response) IsPrivate(name string) bool {
	return slices.ContainsFunc(r.private, func(private string) bool { return EqualFold(private, name) })
}
