package fairshare

import "sync"

// Tunnel is an open WebSocket or stream.
type Tunnel interface {
	// Abort closes it without waiting.
	Abort()
}

// Tunnels lists the open tunnels by service. Admission cannot bound their memory, because their buffers
// grow long after it. The zero value is ready to use, and safe for concurrent use.
type Tunnels struct {
	mu   sync.Mutex
	open map[Tunnel]*Usage
}

// Add lists a tunnel until Remove.
func (t *Tunnels) Add(tunnel Tunnel, service *Usage) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		t.open = map[Tunnel]*Usage{}
	}
	t.open[tunnel] = service
}

// Remove forgets a tunnel.
func (t *Tunnels) Remove(tunnel Tunnel) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, tunnel)
}

// Shed aborts up to n tunnels of the service that has the most, but leaves at least keep tunnels open on the
// node. It returns how many it aborted.
func (t *Tunnels) Shed(n, keep int) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	byService := map[*Usage][]Tunnel{}
	var most []Tunnel
	for tunnel, service := range t.open {
		byService[service] = append(byService[service], tunnel)
		if len(byService[service]) > len(most) {
			most = byService[service]
		}
	}
	n = max(min(n, len(most), len(t.open)-keep), 0)
	for _, tunnel := range most[:n] {
		delete(t.open, tunnel)
		tunnel.Abort()
	}
	return n
}
