package controlclient

import (
	"bytes"
	"time"
)

// CorruptBody corrupts the bytes of an entity in memory, simulating a hardware fault.
func (c *Client) CorruptBody(kind, id string) {
	c.applyMu.Lock()
	defer c.applyMu.Unlock()
	e, _ := c.state.get(key{kind, id})
	e.body = bytes.Clone(e.body)
	e.body[len(e.body)/2] ^= 1
	c.state.set(key{kind, id}, e)
}

// CorruptHash corrupts the stored hash of an entity.
func (c *Client) CorruptHash(kind, id string) {
	c.applyMu.Lock()
	defer c.applyMu.Unlock()
	e, _ := c.state.get(key{kind, id})
	e.hash[0] ^= 1
	c.state.set(key{kind, id}, e)
}

// Body returns the bytes of an entity.
func (c *Client) Body(kind, id string) string {
	c.applyMu.Lock()
	defer c.applyMu.Unlock()
	e, _ := c.state.get(key{kind, id})
	return string(e.body)
}

// ReserveHeap exports reserveHeap for tests.
var ReserveHeap = reserveHeap

// RemainingBudgets returns the integrity check's remaining budget in each time slice. used[i] is the
// CPU time of the process at the start of slice i, and took[i] is the duration of the checks in it.
func RemainingBudgets(used, took []time.Duration) (left []time.Duration) {
	var p checkBudget
	for i := range used {
		p.startSlice(used[i])
		left = append(left, p.remaining)
		p.charge(took[i])
	}
	return left
}

// UpdateIsWaiting reports whether an update waits for the integrity check.
func (c *Client) UpdateIsWaiting() bool { return c.waiting.Load() > 0 }
