package rest

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
)

// ConnStats counts connections and requests for /status and /metrics. The zero value is ready to use.
type ConnStats struct {
	// Requests is the total number of requests.
	Requests atomic.Int64
	// Accepted is the total number of accepted connections.
	Accepted atomic.Int64

	mu   sync.Mutex
	open int64
	// busy holds the open connections that have a request in progress.
	busy map[net.Conn]bool
}

// ConnState is the hook of the same name in http.Server.
func (s *ConnStats) ConnState(conn net.Conn, state http.ConnState) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch state {
	case http.StateNew:
		s.Accepted.Add(1)
		s.open++
	case http.StateActive:
		if s.busy == nil {
			s.busy = map[net.Conn]bool{}
		}
		s.busy[conn] = true
	case http.StateIdle:
		delete(s.busy, conn)
	case http.StateHijacked, http.StateClosed:
		delete(s.busy, conn)
		s.open--
	}
}

// Current returns the number of open connections, and how many of them have a request in progress.
func (s *ConnStats) Current() (open, busy int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open, int64(len(s.busy))
}
