package proxycache

import (
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/protocols/redis"
)

const (
	// roomInterval is how long a measurement of Redis's memory is used, and unlimitedInterval how long if it showed no limit.
	roomInterval, unlimitedInterval = 5 * time.Second, time.Minute
	// roomSteps makes a node also measure after it has stored 1/roomSteps of maxmemory, because other nodes store too.
	roomSteps = 32
)

// redisRoom keeps personal entries from filling a Redis. A full Redis chooses what to evict, and would not spare the
// shared entries. So personal ones are stored only while it uses less than half of its maxmemory.
type redisRoom struct {
	mu sync.Mutex
	// used and limit are the last measurement, and taken is what this node has stored since, in bytes.
	used, limit, taken int64
	validUntil         time.Time
}

// take reports whether a personal entry of size bytes may be stored.
func (r *redisRoom) take(client *redis.Client, size int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.taken > r.limit/roomSteps || time.Now().After(r.validUntil) {
		r.measureLocked(client)
	}

	switch {
	case r.limit == 0:
		return true
	case r.used+r.taken+size > r.limit/2:
		return false
	}
	r.taken += size
	return true
}

func (r *redisRoom) measureLocked(client *redis.Client) {
	ctx, cancel := client.Context()
	defer cancel()
	r.used, r.limit = client.Memory(ctx)
	r.taken = 0

	interval := roomInterval
	if r.limit == 0 && ctx.Err() == nil {
		interval = unlimitedInterval
	}
	r.validUntil = time.Now().Add(interval)
}
