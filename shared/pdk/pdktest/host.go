package pdktest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// HostRecord holds what plugins have asked of the [pdk.Host], where that has no effect without a network.
type HostRecord struct {
	// PlainProxy, SecureProxy and ProxyAuthorization are the arguments of UseForwardProxy.
	PlainProxy, SecureProxy, ProxyAuthorization string
	// HeaderSize is the argument of AllowHeaderSize.
	HeaderSize int
	// AuthFailure is the last reason, or else message, that RecordAuthFailure received.
	AuthFailure string
}

// host is the pdk.Host of an exchange. The gateway's own headers and the route's filters are not simulated.
type host struct {
	pdk.HostMarker

	x      *pdk.Exchange
	o      Options
	ctx    context.Context //nolint:containedctx // it lives as long as the exchange
	cancel context.CancelCauseFunc

	chain       []*Plugin
	record      HostRecord
	afterAccess []func() func()
	rechecks    []recheck
}

type recheck struct {
	digest  func(*pdk.Exchange) uint64
	check   func(*pdk.Exchange) error
	checked uint64
	// armed is false until the phase that asked for the recheck has returned.
	armed bool
}

// hostOf returns the host of x, after giving it one if needed. A test may have wrapped it with SetHost.
func hostOf(x *pdk.Exchange) *host {
	h, ok := x.Kept.(*host)
	if !ok {
		h = &host{x: x}
		h.ctx, h.cancel = context.WithCancelCause(context.Background())
		x.SetHost(h)
		x.Kept = h
	}
	return h
}

// reset forgets the last request.
func (h *host) reset() {
	h.record = HostRecord{}
	h.afterAccess = h.afterAccess[:0]
	h.rechecks = h.rechecks[:0]
}

func (h *host) CallContext() (context.Context, context.CancelCauseFunc) { return h.ctx, h.cancel }

func (*host) CallerInherited() bool            { return false }
func (*host) ClaimCount(_, _ string) bool      { return true }
func (*host) Hops() string                     { return "" }
func (*host) CallValue(any) any                { return nil }
func (*host) FilterRequestHeaders(*pdk.Header) {}
func (*host) HashValue() (string, bool)        { return "", false }
func (h *host) BackendID() string              { return h.o.BackendID }
func (h *host) LatestView() pdk.View           { return h.x.View }
func (h *host) AllowHeaderSize(size int)       { h.record.HeaderSize = size }

func (h *host) HeaderFilterOf(plugin string) func(*pdk.Exchange) error {
	for _, p := range h.chain {
		if p.Name == plugin {
			return p.Phases.HeaderFilter
		}
	}
	return nil
}

func (h *host) RecordAuthFailure(reason, message string) {
	h.record.AuthFailure = cmp.Or(reason, message)
}

// NamedClaims returns the claims that the templates of the chain name.
func (h *host) NamedClaims() (needed, kept []string) {
	for _, p := range h.chain {
		needed = append(needed, p.Phases.Claims...)
	}
	slices.Sort(needed)
	needed = slices.Compact(needed)
	return needed, needed
}

func (h *host) UseForwardProxy(plain, secure, authorization string) {
	h.record.PlainProxy = plain
	h.record.SecureProxy = secure
	h.record.ProxyAuthorization = authorization
}

func (h *host) ServeRoute(r *http.Request) (*http.Response, error) {
	if r.Body == nil {
		r.Body = http.NoBody
	}
	defer func() { _ = r.Body.Close() }()
	return serve(h.o.OwnRoutes, r).Result(), context.Cause(r.Context())
}

func (h *host) PostToService(ctx context.Context, header *pdk.Header, body []byte, limit int64) ([]byte, error) {
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", bytes.NewReader(body))
	for _, f := range header.Fields() {
		r.Header.Add(f.Name, f.Value)
	}
	w := serve(h.o.ServiceCalls, r)
	if w.Code != http.StatusOK {
		return nil, &pdk.StatusError{Status: w.Code, Challenge: w.Header().Get("WWW-Authenticate")}
	}
	response, err := h.x.ReadAll(w.Body, int64(w.Body.Len()), limit)
	h.x.ReleaseAfterPhase(int64(cap(response)))
	return response, err
}

func serve(handler http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	cmp.Or(handler, http.NotFoundHandler()).ServeHTTP(w, r)
	return w
}

// InBackground returns after the work, so that a test need not wait for it.
func (h *host) InBackground(work func(context.Context, *pdk.Exchange)) {
	detached := h.x.Detach()
	defer detached.Reset()
	hostOf(detached).o = h.o
	work(context.Background(), detached)
}

func (h *host) AfterAccess(prepare func() (apply func())) {
	h.afterAccess = append(h.afterAccess, prepare)
}

func (h *host) runAfterAccess() {
	var prepared []func()
	for _, prepare := range slices.Backward(h.afterAccess) {
		prepared = append(prepared, prepare())
	}
	for _, apply := range prepared {
		apply()
	}
}

func (h *host) RecheckOnChange(digest func(*pdk.Exchange) uint64, check func(*pdk.Exchange) error) {
	h.rechecks = append(h.rechecks, recheck{digest: digest, check: check, checked: digest(h.x)})
}

// runRechecks passes the result of each check whose digest has changed to handle.
func (h *host) runRechecks(handle func(error)) {
	for i := range h.rechecks {
		r := &h.rechecks[i]
		digest := r.digest(h.x)
		if r.armed && digest != r.checked && !h.x.Exited() {
			r.checked = digest
			handle(r.check(h.x))
		}
		r.armed = true
	}
}

// failIfCallsAborted fails the exchange as the data plane does after a loop or a disconnect, and reports
// whether it did.
func (h *host) failIfCallsAborted() bool {
	if h.ctx.Err() == nil {
		return false
	}
	if errors.Is(context.Cause(h.ctx), relay.ErrLoop) {
		_ = h.x.Fail(http.StatusLoopDetected, "Loop detected")
	} else {
		_ = h.x.Exit(499, "")
	}
	return true
}
