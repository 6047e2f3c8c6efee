package gate

import (
	"net/http"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
)

// outcome is how a request ended.
type outcome struct {
	// code is an HTTP status, or a status class from 0 to 5. If hidden is set, code is instead a
	// failure cause from traffic.Cell.Failures, which the status does not show.
	code             uint32
	hidden, unrouted bool
}

// gateName returns the most specific gate that counts the outcome as a failure, or "" for a successful
// request.
func (o outcome) gateName() string {
	switch code := o.code; {
	case o.hidden && code == traffic.TLSFailed:
		return TLSHandshake
	case o.hidden && code < http.StatusBadRequest:
		return Success
	case code == 1, code == 2, code/100 == 1, code/100 == 2, code == http.StatusNotModified:
		return ""
	case code == 3, code/100 == 3:
		return Redirects
	case code == 5, code/100 == 5:
		return ServerErrors
	case code == http.StatusUnauthorized, code == http.StatusForbidden:
		return Auth
	case code == http.StatusNotFound && o.unrouted:
		return NoRoute
	}
	return Success
}

// countsAsFailure reports whether a gate counts an outcome as a failure. The Success gate counts every
// failure, except those whose own gate was disabled or given a higher tolerance. It does not count
// redirects.
func (s *Settings) countsAsFailure(gate string, o outcome) bool {
	switch class := o.gateName(); {
	case class != NoRoute && slices.Contains(s.ExpectedStatuses, int(o.code)):
		return false
	case gate != Success:
		return class == gate && (!o.hidden || gate == TLSHandshake)
	case class == Success:
		return true
	default:
		return class != Redirects && !s.isGateDisabled(class) && s.tolerance(class) <= defaultTolerance
	}
}

// failureProportion returns the proportion of requests that a gate counts as failures.
func (s *Settings) failureProportion(gate string, t *counts) proportion {
	out := proportion{total: t.requests}
	for o, n := range t.outcomes {
		if !s.countsAsFailure(gate, o) {
			continue
		}
		out.bad += n
		if o.gateName() == TLSHandshake {
			out.total += n
		}
	}
	out.bad = min(out.bad, out.total)
	return out
}

func (s proportion) measurement() Measurement { return Measurement{s.total, s.rate()} }
