package plan

import (
	"strings"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/base/cow"
)

// maxEndpoints is the size at which an EndpointCache is reset. It needs a bound because with
// preserve_host the client chooses the server name.
const maxEndpoints = 1000

// EndpointCache caches the transport's endpoints by address. The zero value is an empty cache. It is
// safe for concurrent use.
type EndpointCache struct {
	entries atomic.Pointer[cow.Map[*transport.Endpoint]]
}

// Get returns the endpoint for key, an address and server name. On a miss it calls dial to create one.
func (c *EndpointCache) Get(key string, dial func() *transport.Endpoint) *transport.Endpoint {
	for {
		current := c.entries.Load()
		var entries cow.Map[*transport.Endpoint]
		if current != nil {
			if e, ok := current.Get(key); ok {
				return e
			}
			entries = *current
			if entries.Len() >= maxEndpoints {
				entries = cow.Map[*transport.Endpoint]{} // clients can send arbitrary names
			}
		}

		e := dial()
		next := entries.With(strings.Clone(key), e)
		if c.entries.CompareAndSwap(current, &next) {
			return e
		}
	}
}

// Find returns the endpoint of an address, or nil. It does not allocate.
func (c *EndpointCache) Find(key string) *transport.Endpoint {
	if current := c.entries.Load(); current != nil {
		if e, ok := current.Get(key); ok {
			return e
		}
	}
	return nil
}
