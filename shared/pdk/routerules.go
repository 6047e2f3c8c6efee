package pdk

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// BackendID returns the ID of the weighted backend that serves this request, or "" if the route has none.
//
// For bundled plugins.
func (x *Exchange) BackendID() string { return x.Host().BackendID() }

// RoutesToService reports whether a service is that of the route, or of any of its backends. Decide on
// access with it and not with Service, which differs at random between the requests to one route.
//
// For bundled plugins.
func (x *Exchange) RoutesToService(id string) bool {
	if x.Service != nil && x.Service.ID == id {
		return true
	}
	if id == "" || x.BackendID() == "" {
		return false
	}
	return slices.ContainsFunc(x.View.ByForeign(entity.RouteBackends, "route", x.Route.ID), func(backend any) bool {
		return entity.RefID(backend.(*entity.RouteBackend).Service) == id
	})
}

// FilteredHeader returns a copy of the request headers with the filters of the route and its backend
// applied. A plugin that calls a server in place of the service sends these.
//
// For bundled plugins.
func (x *Exchange) FilteredHeader() *Header {
	h := &Header{}
	h.CopyFrom(&x.Request.Header)
	h.InheritEdits(&x.Request.Header)
	x.Host().FilterRequestHeaders(h)
	return h
}
