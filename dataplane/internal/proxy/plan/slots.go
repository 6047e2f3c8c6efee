package plan

import "slices"

// routeSlots maps the router's slot numbers to routes, in constant time. It is immutable.
type routeSlots struct{ pages []*page }

// page is a block of slots. An edit copies only the pages that it changes.
type page [pageSize]*Route

const pageSize = 256

// get returns the route in a slot, or nil.
func (s *routeSlots) get(slot uint32) *Route {
	at := int(slot / pageSize)
	if at >= len(s.pages) || s.pages[at] == nil {
		return nil
	}
	return s.pages[at][slot%pageSize]
}

// edit returns a mutable copy-on-write view of s.
func (s *routeSlots) edit() *routeSlotsEdit {
	return &routeSlotsEdit{pages: slices.Clone(s.pages), own: map[int]struct{}{}}
}

// routeSlotsEdit is the mutable form of routeSlots. It is not safe for concurrent use.
type routeSlotsEdit struct {
	pages []*page
	own   map[int]struct{}
}

func (e *routeSlotsEdit) set(slot uint32, r *Route) {
	at := int(slot / pageSize)
	for at >= len(e.pages) {
		e.pages = append(e.pages, nil)
	}
	if _, ok := e.own[at]; !ok {
		e.own[at] = struct{}{}
		next := new(page)
		if old := e.pages[at]; old != nil {
			*next = *old
		}
		e.pages[at] = next
	}
	e.pages[at][slot%pageSize] = r
}

// done returns the changed slots. The edit must not be used any more.
func (e *routeSlotsEdit) done() routeSlots { return routeSlots{e.pages} }
