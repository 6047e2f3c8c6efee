// Package routefilter applies the filters of routes and their backends: header changes, rewrites and
// redirects.
package routefilter

import (
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// List holds compiled filters in the order in which they apply. It is immutable, and nil is empty.
type List []*filters

// filters is one compiled "filters" field.
type filters struct {
	*entity.RouteFilters

	// path is the path change of Rewrite or Redirect, which exclude each other.
	path  pathChange
	nginx *nginxFilter
}

// With returns a copy of the list that ends with e, which may be nil.
func (l List) With(e *entity.RouteFilters) (List, error) {
	if e == nil {
		return l, nil
	}

	f := &filters{RouteFilters: e}
	if e.IngressNginx != nil {
		var err error
		if f.nginx, err = newNginx(e.IngressNginx); err != nil {
			return nil, fmt.Errorf("ingress_nginx: %w", err)
		}
	}

	switch {
	case e.Redirect != nil:
		f.path = newPathChange(e.Redirect.Path, e.Redirect.Prefix, e.Redirect.ReplacePrefix)
	case e.Rewrite != nil && e.Rewrite.Regex != "":
		var err error
		if f.path, err = newRegexChange(e.Rewrite.Regex, e.Rewrite.Substitution); err != nil {
			return nil, fmt.Errorf("rewrite: %w", err)
		}
	case e.Rewrite != nil:
		f.path = newPathChange(e.Rewrite.Path, e.Rewrite.Prefix, e.Rewrite.ReplacePrefix)
	}
	return append(slices.Clip(l), f), nil
}

// PreservesPath reports whether the route has preserve_path.
func (l List) PreservesPath() bool { return len(l) > 0 && l[0].PreservePath }

// ForwardHostPort applies the route's forward_host_port.
func (l List) ForwardHostPort(x *pdk.Exchange) {
	if len(l) > 0 && l[0].ForwardHostPort {
		forwardHostPort(x)
	}
}

// forwardHostPort makes X-Forwarded-Host the whole Host header, unless a trusted proxy has sent its own.
func forwardHostPort(x *pdk.Exchange) {
	if q := &x.Request; !q.Trusted || !q.Header.Has("X-Forwarded-Host") {
		x.Forwarded().Host = q.Host
	}
}

// ChangeRequestHeaders applies the request_headers filters to h.
func (l List) ChangeRequestHeaders(h *pdk.Header) {
	for _, f := range l {
		changeHeaders(h, f.RequestHeaders)
	}
}

// ChangeResponse applies the filters that change the response's headers.
func (l List) ChangeResponse(x *pdk.Exchange) {
	if n := l.nginx(); n != nil {
		n.addResponseHeaders(x)
	}
	l.RewriteRedirects(x)
	for _, f := range l {
		changeHeaders(&x.Response.Header, f.ResponseHeaders)
	}
}

func changeHeaders(h *pdk.Header, f *entity.HeaderFilter) {
	if f == nil {
		return
	}
	for _, name := range f.Remove {
		h.Del(name)
	}
	for _, v := range f.Set {
		h.Set(v.Name, v.Value)
	}
	for _, v := range f.Add {
		h.Add(v.Name, v.Value)
	}
}

// Rewrite applies the rewrite filters to the Host header, query and FixedPath of x.Upstream. It returns the new,
// unescaped path, or "" if no filter changes it. Each filter works on the client's path, and the last one
// that applies wins. The error is ErrDotSegment, or means that a regular expression reached its step
// limit.
func (l List) Rewrite(x *pdk.Exchange) (path string, err error) {
	hostSet := false
	for _, f := range slices.Backward(l) {
		if f.Rewrite == nil {
			continue
		}
		if f.Rewrite.Host != "" && !hostSet {
			x.Upstream.HostHeader = f.Rewrite.Host
			hostSet = true
		}
		if path == "" {
			if path, err = f.path.apply(x); err != nil {
				return "", err
			}
			x.Upstream.FixedPath = f.path.fixedPart()
		}
	}
	return path, nil
}

// Redirect returns the first redirect filter, or nil. path is its new, unescaped path, or "" to keep the
// request's.
func (l List) Redirect(x *pdk.Exchange) (redirect *entity.RedirectFilter, path string) {
	for _, f := range l {
		if f.Redirect != nil {
			path, _ = f.path.apply(x) // only regular expressions fail, and redirects have none
			return f.Redirect, path
		}
	}
	return nil, ""
}
