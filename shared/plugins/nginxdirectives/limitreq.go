package nginxdirectives

import (
	"cmp"
	"hash/maphash"
	"net/http"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/sluice-gateway/sluice/shared/base/eviction"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/ratelimit/counter"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// oneRequest is what a request adds to a bucket. nginx counts, and rounds its rates, in thousandths.
const oneRequest = 1000

func requestLimitField() schema.Field {
	integer := func(name string, lowest, highest float64) schema.Field {
		return schema.Field{Name: name, Type: schema.Integer, Between: []float64{lowest, highest}}
	}
	return schema.RecordOf(
		integer("second", 0, 1e9).Described("Requests per second. Unset or 0 means no limit."),
		integer("minute", 0, 1e9).Described("Requests per minute. Unset or 0 means no limit."),
		integer("burst_multiplier", 0, 1e6).Described("Each limit's burst, as a multiple of the limit. Unset means no burst."),
		integer("status", 400, 599).Described("Status of refused requests. Defaults to 503."),
	).Named("request_limit").AsExtra().
		Described("As limit_req with nodelay, per client address and node. connection_zone and connection_exempt apply.")
}

type requestLimit struct {
	Second          int64 `json:"second"`
	Minute          int64 `json:"minute"`
	BurstMultiplier int64 `json:"burst_multiplier"`
	Status          int   `json:"status"`
	// burst is that of a limit_req, in requests.
	burst int64
}

// bucket is a client's leaky bucket for each limit, as of its last admitted request.
type bucket struct {
	second, minute int64
	last           time.Time
}

// add returns the bucket after one more request, and whether that fits.
func (l requestLimit) add(b bucket, now time.Time) (next bucket, fits bool) {
	elapsed := max(now.Sub(b.last), 0).Truncate(time.Millisecond) // concurrent requests arrive out of order
	level := func(before, rate int64) int64 {
		if rate == 0 {
			return 0
		}
		leaked := float64(rate) * float64(elapsed.Milliseconds()) / 1000
		return before + oneRequest - int64(min(leaked, float64(before+oneRequest)))
	}
	next = bucket{second: level(b.second, l.Second*oneRequest), minute: level(b.minute, l.Minute*oneRequest/60), last: b.last.Add(elapsed)}
	capacity := func(rate int64) int64 { return (rate*l.BurstMultiplier + l.burst) * oneRequest }
	return next, next.second <= capacity(l.Second) && next.minute <= capacity(l.Minute)
}

type bucketKey struct {
	client
	zone string
	// hash stands for the key of a limit_req_zone.
	hash uint64
}

// bucketTable holds a node's buckets. As in nginx, a full table drops the least recently used.
type bucketTable struct {
	seed   maphash.Seed
	shards []bucketShard
}

type bucketShard struct {
	mu      sync.Mutex
	buckets *simplelru.LRU[bucketKey, bucket]
}

// openBuckets returns nil if there is nothing to count.
func openBuckets(env pdk.Env, l requestLimit, zones int) *bucketTable {
	if (l.Second+l.Minute == 0 && zones == 0) || env.Validating() {
		return nil
	}
	capacity := new(eviction.Capacity)
	if host, ok := env.(counter.Host); ok {
		capacity = host.CounterCapacity()
	}
	table, _ := env.Shared("buckets", func() any { return newBucketTable(capacity) }).(*bucketTable)
	return table
}

func newBucketTable(capacity *eviction.Capacity) *bucketTable {
	count, size := capacity.Shards()
	t := &bucketTable{seed: maphash.MakeSeed(), shards: make([]bucketShard, count)}
	for i := range t.shards {
		t.shards[i].buckets, _ = simplelru.NewLRU[bucketKey, bucket](max(size, 1), nil) // it fails only without a size
	}
	return t
}

// take counts a request, unless it does not fit.
func (t *bucketTable) take(key bucketKey, l requestLimit, now time.Time) bool {
	shard := &t.shards[maphash.Comparable(t.seed, key)%uint64(len(t.shards))]
	shard.mu.Lock()
	defer shard.mu.Unlock()
	b, known := shard.buckets.Get(key)
	if !known {
		shard.buckets.Add(key, bucket{last: now})
		return true
	}
	b, fits := l.add(b, now)
	if fits {
		shard.buckets.Add(key, b)
	}
	return fits
}

// limitRequests responds to a request that exceeds request_limit.
func (p *plugin) limitRequests(x *pdk.Exchange) error {
	address := x.Request.Client.Addr().Unmap()
	if p.RequestLimit.Second+p.RequestLimit.Minute == 0 || p.isExempt(x) {
		return nil
	}
	fits := p.buckets.take(bucketKey{client: client{x.Workspace, address}, zone: p.ConnectionZone}, p.RequestLimit, x.Start)
	if fits {
		return nil
	}
	status := cmp.Or(p.RequestLimit.Status, http.StatusServiceUnavailable)
	return x.WithReason("the client has used up the burst of request_limit").AsConfigured().Exit(status, "API rate limit exceeded")
}
