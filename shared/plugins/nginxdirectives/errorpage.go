package nginxdirectives

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// errorPage fetches the page for the response's status. It returns nil to keep the response.
func (p *plugin) errorPage(r *request) *relay.Response {
	x := r.x
	if !slices.Contains(p.ErrorCodes, x.Response.Status) || x.IsGRPC() {
		return nil
	}

	call, err := http.NewRequestWithContext(context.Background(), http.MethodGet, p.ErrorURL, http.NoBody)
	if err != nil {
		return nil
	}

	// The request's other headers may by now hold credentials that are meant for its backend.
	for name, value := range map[string]string{
		"X-Code":          strconv.Itoa(x.Response.Status),
		"X-Format":        x.Request.Header.Get("Accept"),
		"Accept":          x.Request.Header.Get("Accept"),
		"Accept-Language": x.Request.Header.Get("Accept-Language"),
		"X-Original-URI":  r.requestURI,
		"X-Request-ID":    r.id(),
		"X-Forwarded-For": x.Request.Client.Addr().Unmap().String(),
	} {
		if value != "" {
			call.Header.Set(name, strings.Clone(value))
		}
	}
	for name, value := range p.ErrorHeaders {
		call.Header.Set(name, value)
	}
	call.Host = strings.Clone(x.Request.Host)

	page, err := p.errorClient.DoFor(x, call)
	if err != nil {
		p.log.Warn("cannot fetch the error page", "request_id", strings.Clone(x.ID), "error", err)
	}
	return page
}

func survivesErrorPage(name string) bool {
	return pdk.EqualFold(name, "WWW-Authenticate") || hasNamePrefix(name, "Access-Control-")
}
