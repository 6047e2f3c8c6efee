package pdk

import "errors"

// ErrClientGone is what a phase returns that has ended because nobody waits for the answer any
// more. It is no fault: nothing is sent, and the logs have the status 499.
var ErrClientGone = errors.New("the client disconnected")

// Client knows whether anybody waits for an answer.
type Client interface {
	// Watch has w told once nobody does, in a goroutine of its own and in the place of the
	// one before; nil is nobody. It returns false when that one was told, or w is. Who has
	// waited calls Watch(nil).
	Watch(w Watcher) bool
}

// Watcher is told that a client has gone.
type Watcher = interface{ Gone() }
