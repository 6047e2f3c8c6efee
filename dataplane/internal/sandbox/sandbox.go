// Package sandbox runs the proxy without a network, for "sluice test". Requests and upstreams are connected
// in memory, and every other connection of the process is refused.
package sandbox

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/dial"
)

var errNoNetwork = errors.New("tests have no network")

// Options configures a Sandbox.
type Options struct {
	// Dir holds the only sockets that may be used, those of plugin servers.
	Dir string
	// Secrets has the values of vault references.
	Secrets map[string]string
	// SkipPlugins names the plugins that do not run.
	SkipPlugins []string
}

// Sandbox stands in for everything outside a node. A process can have one at a time.
type Sandbox struct {
	o       Options
	unblock func()
	standIn *http.Server
	pipes   *pipeListener
	serving sync.WaitGroup

	mu    sync.Mutex
	notes map[string]bool
	// reply is what the stand-in responds, and received the last request that it got.
	reply    Message
	received *Message
}

// New blocks the network and starts the stand-in upstream, until Close.
func New(o Options) *Sandbox {
	s := &Sandbox{o: o, notes: map[string]bool{}}
	s.unblock = dial.Block(s.checkAddress)
	s.startStandIn()
	return s
}

// Close stops the stand-in and restores the network. Close the node first.
func (s *Sandbox) Close() {
	_ = s.standIn.Close()
	s.serving.Wait()
	s.unblock()
}

func (s *Sandbox) checkAddress(address string) error {
	if strings.HasPrefix(address, s.o.Dir+"/") {
		return nil
	}
	s.Note("%s counted as down, because %v; to test without the plugin that needs it, list that in skip_plugins", address, errNoNetwork)
	return errNoNetwork
}

// Note records a way in which the run differs from a real node.
func (s *Sandbox) Note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notes[fmt.Sprintf(format, args...)] = true
}

// Notes returns the distinct notes, sorted.
func (s *Sandbox) Notes() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.notes))
}
