package rest

import (
	"net"
	"net/http"
	"sync/atomic"
)

// ConnStats counts connections and requests for /status and /metrics. The zero value is ready to use.
type ConnStats struct {
	// Requests is the total number of requests.
	Requests atomic.Int64
	// Accepted is the total number of accepted connections.
	Accepted atomic.Int64
	// Handled is the total number of handled connections. It equals Accepted, and exists because nginx reports both.
	Handled atomic.Int64
	// Active is the number of open connections. As in nginx's stub_status, it includes the idle ones.
	Active atomic.Int64
	// Idle estimates the number of open connections that wait for a request. It can be negative or exceed Active.
	Idle atomic.Int64
}

// ConnState counts connections for GET /status; see http.Server.
func (s *ConnStats) ConnState(_ net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		s.Accepted.Add(1)
		s.Handled.Add(1)
		s.Active.Add(1)
		s.Idle.Add(1)
	case http.StateActive:
		s.Idle.Add(-1)
	case http.StateIdle:
		s.Idle.Add(1)
	case http.StateHijacked, http.StateClosed:
		s.Active.Add(-1)
		// The server does not say whether the connection was idle, so Idle is capped at the number of open connections
		// instead of decremented. The Store can overwrite a concurrent update.
		s.Idle.Store(min(s.Idle.Load(), s.Active.Load()))
	}
}
