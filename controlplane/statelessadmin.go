package controlplane

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httputil"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/dial"
)

const (
	// headerForwarded marks a request that a standby has forwarded, so that no other forwards it again.
	headerForwarded   = "X-Sluice-Standby"
	leaderDialTimeout = 2 * time.Second
)

// forwardOnStandby passes a standby's Admin API requests to the leader, which authorizes them. token, unless it
// is "", is added to those that have none.
func (c *ControlPlane) forwardOnStandby(own http.Handler, token string) http.Handler {
	if c.elector == nil {
		return own
	}

	tokenHeader := c.s.String("rbac_auth_header")
	transport := dial.NewTransport(leaderDialTimeout)
	transport.DisableKeepAlives = true // a request on an idle connection to a failed node would hang

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !c.isStandby() {
			own.ServeHTTP(w, r)
			return
		}

		leader := c.elector.Leader()
		if leader == "" || r.Header.Get(headerForwarded) != "" {
			respondWithoutLeader(w)
			return
		}

		proxy := httputil.ReverseProxy{ //nolint:forbidigo // its transport uses package dial
			Transport: transport,
			ErrorLog:  c.log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
			Rewrite: func(p *httputil.ProxyRequest) {
				p.Out.URL.Scheme = "http"
				p.Out.URL.Host = leader
				p.Out.URL.RawQuery = p.In.URL.RawQuery                             // ReverseProxy drops malformed parameters, which the leader must see to refuse them
				p.Out.Header["X-Forwarded-Host"] = p.In.Header["X-Forwarded-Host"] // the leader compares it with Origin
				p.Out.Header.Set(headerForwarded, c.hostname)
				if token != "" && p.Out.Header.Get(tokenHeader) == "" {
					p.Out.Header.Set(tokenHeader, token)
				}
			},
			ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
				c.log.Warn("cannot forward an Admin API request to the leader", "error", err)
				respondWithoutLeader(w)
			},
		}
		proxy.ServeHTTP(w, r)
	})
}

func respondWithoutLeader(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("Retry-After", "1")
	w.WriteHeader(http.StatusServiceUnavailable)
	_ = json.NewEncoder(w).Encode(map[string]string{"message": "this control plane stands by and cannot reach a leader; if that lasts, see its log"})
}

// guardScratch makes the store of a stateless control plane refuse the writes of Admin API requests.
func (c *ControlPlane) guardScratch(s store.Store) store.Store {
	if state.Stateless(c.s) {
		return scratchGuard{s}
	}
	return s
}

// scratchGuard refuses only the commit, so validation and dry runs work.
type scratchGuard struct{ store.Store }

// Update implements store.Store.
func (g scratchGuard) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	return g.Store.Update(ctx, info, refuseCommit(audit.RequestFrom(ctx), info, fn))
}

// Load implements store.Store.
func (g scratchGuard) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	return g.Store.Load(ctx, info, refuseCommit(audit.RequestFrom(ctx), info, fn))
}

func refuseCommit[Tx any](r *audit.Request, info store.Info, write func(Tx) error) func(Tx) error {
	ownWrite := r == nil || r.Method == ""
	if ownWrite || info.DryRun || r.Path == rest.PathAuth { // after a takeover, an admin can simply log in again
		return write
	}
	return func(tx Tx) error {
		if err := write(tx); err != nil {
			return err
		}
		return &reject.Error{
			Code:    reject.CodeUnsupported,
			Name:    "operation unsupported",
			Message: fmt.Sprintf("cannot store %s %s: the control plane is stateless (kubernetes_lease), so the next takeover would lose it", r.Method, r.Path),
		}
	}
}
