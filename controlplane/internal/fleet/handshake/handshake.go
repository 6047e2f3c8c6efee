// Package handshake logs the TLS handshakes that fail on cluster_listen, and remembers those of data planes
// for the problem list. A data plane that cannot connect has no other way to report why.
package handshake

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// maxFailures bounds the list, and the log entries per logInterval.
	maxFailures = 16
	logInterval = time.Minute
	// failureTTL is well above the 15 s that a data plane waits at most between attempts.
	failureTTL = 45 * time.Second
	// maxReason bounds a text that can quote the peer's certificate, in bytes.
	maxReason = 200
)

// Peer is what a control plane knows about a client before it has authenticated.
type Peer struct {
	// IP is the client's address, or the load balancer's if the client connects through one.
	IP string `json:"ip"`
	// Joined means that the client pins a cluster CA. Otherwise it uses cluster_cert.
	Joined bool `json:"joined,omitempty"`
}

// Failure is a peer's last failed handshake.
type Failure struct {
	Peer
	Reason string `json:"reason"`
	// OtherStore means that the peer says that it serves another store. It has not authenticated, so that proves nothing.
	OtherStore bool `json:"other_store,omitempty"`
}

type entry struct {
	failure Failure
	at      time.Time
}

// Failures tracks recent failures. The zero value is ready to use. It is safe for concurrent use.
type Failures struct {
	mu     sync.Mutex
	recent map[Peer]entry
	logged map[Failure]time.Time
}

// Log writes a failure to log, unless it repeats one or exceeds the limit of the last minute.
func (f *Failures) Log(log hclog.Logger, peer Peer, reason string) {
	failure := Failure{Peer: peer, Reason: shorten(reason)}
	if f.claimLogEntry(failure) {
		log.Warn("TLS handshake failed on cluster_listen", "ip", peer.IP, "error", failure.Reason)
	}
}

func (f *Failures) claimLogEntry(failure Failure) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expireLocked()
	if _, repeated := f.logged[failure]; repeated || len(f.logged) == maxFailures {
		return false
	}
	if f.logged == nil {
		f.logged = map[Failure]time.Time{}
	}
	f.logged[failure] = time.Now()
	return true
}

// Add lists a data plane's failure, if there is room.
func (f *Failures) Add(failure Failure) {
	failure.Reason = shorten(failure.Reason)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expireLocked()
	delete(f.recent, failure.Peer)
	if f.recent == nil {
		f.recent = map[Peer]entry{}
	}
	if len(f.recent) < maxFailures {
		f.recent[failure.Peer] = entry{failure, time.Now()}
	}
}

// Remove drops a peer that has authenticated. A failing data plane with the same address is listed again on its next attempt.
func (f *Failures) Remove(peer Peer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.recent, peer)
}

// List returns the data planes that still try to connect, by address.
func (f *Failures) List() (list []Failure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expireLocked()
	for _, e := range f.recent {
		list = append(list, e.failure)
	}
	slices.SortFunc(list, func(a, b Failure) int { return cmp.Or(cmp.Compare(a.IP, b.IP), cmp.Compare(a.Reason, b.Reason)) })
	return list
}

func (f *Failures) expireLocked() {
	maps.DeleteFunc(f.recent, func(_ Peer, e entry) bool { return time.Since(e.at) > failureTTL })
	maps.DeleteFunc(f.logged, func(_ Failure, at time.Time) bool { return time.Since(at) > logInterval })
}

func shorten(reason string) string { return reason[:min(len(reason), maxReason)] }
