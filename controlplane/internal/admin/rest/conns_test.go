package rest

import (
	"math/rand/v2"
	"net"
	"net/http"
	"testing"
)

// The counts follow any sequence of connections that open, serve requests and close.
func TestConnStatsCountsBusyAndIdleConnections(t *testing.T) {
	var stats ConnStats
	random := rand.New(rand.NewPCG(1, 2))
	conns := make([]net.Conn, 5)
	states := map[net.Conn]http.ConnState{}
	for step := range 1000 {
		i := random.IntN(len(conns))
		next := http.StateActive
		switch {
		case conns[i] == nil:
			conns[i] = &net.TCPConn{}
			next = http.StateNew
		case random.IntN(4) == 0:
			next = http.StateClosed
		case states[conns[i]] == http.StateActive:
			next = http.StateIdle
		}

		stats.ConnState(conns[i], next)
		states[conns[i]] = next
		if next == http.StateClosed {
			delete(states, conns[i])
			conns[i] = nil
		}

		var wantBusy int64
		for _, state := range states {
			if state == http.StateActive {
				wantBusy++
			}
		}
		if open, busy := stats.Current(); open != int64(len(states)) || busy != wantBusy {
			t.Fatalf("step %d: Current() = %d, %d, want %d, %d", step, open, busy, len(states), wantBusy)
		}
	}
}
