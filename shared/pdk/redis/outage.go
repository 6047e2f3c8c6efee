package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/sluice-gateway/sluice/shared/retry"
)

const slotCount = 16384

// emptyScript has no effect, but a Cluster routes it by its keys like any other script.
var emptyScript = NewScript("return {}")

// outage is open while a Cluster keeps declining the calls for some slots. Those calls do not wait again.
type outage struct {
	retry.Breaker
	// spared marks the slots that had a master when the outage began. nil means none.
	spared atomic.Pointer[[slotCount]bool]
}

// spares reports whether a declined call may wait for a master.
func (o *outage) spares(call *Call) bool {
	if o.Err() == nil {
		return true
	}
	spared := o.spared.Load()
	return spared != nil && call.Keys > 0 && spared[slotOf(fmt.Sprint(call.Args[0]))]
}

// beginOutage is called when the time for resending a declined call has run out. The outage lasts until the Cluster
// serves that call's keys again. If their slot seems to have a master, the slot map does not explain the failure,
// so no slot is spared.
func (c *Client) beginOutage(ctx context.Context, declined *Call) {
	keys := slices.Clone(declined.Args[:declined.Keys])
	if c.outage.Err() == nil {
		c.outage.spared.Store(c.servedSlots(ctx))
	}
	c.outage.Trip(declined.Err, func(ctx context.Context) error { //nolint:contextcheck // the probes outlive the call
		err := c.Process(ctx, emptyScript.newCommand(ctx, true, &Call{Args: keys, Keys: len(keys)}))
		if lacksMaster(err) || isServerUnavailable(err) {
			return err
		}
		return nil
	})
	if c.outage.spares(declined) {
		c.outage.spared.Store(nil)
	}
}

// servedSlots returns the slots that have a master according to every master that replies.
func (c *Client) servedSlots(ctx context.Context) *[slotCount]bool {
	cluster, ok := c.UniversalClient.(*redis.ClusterClient)
	if !ok {
		return nil
	}

	var mu sync.Mutex
	var votes [slotCount]int
	voters := 0
	_ = cluster.ForEachMaster(ctx, func(ctx context.Context, master *redis.Client) error { // a master that fails has no vote
		ranges, err := master.ClusterSlots(ctx).Result() //nolint:staticcheck // the client sends it too, so ACLs allow it
		if err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()

		voters++
		for _, r := range ranges {
			for slot := max(r.Start, 0); slot <= min(r.End, slotCount-1); slot++ {
				votes[slot]++
			}
		}
		return nil
	})

	served := new([slotCount]bool)
	for slot, n := range &votes {
		served[slot] = n > 0 && n == voters
	}
	return served
}

// slotOf returns the hash slot of a key: the CRC-16/XMODEM of its hash tag. go-redis does not export its own.
func slotOf(key string) int {
	_, rest, _ := strings.Cut(key, "{")
	if tag, _, closed := strings.Cut(rest, "}"); closed && tag != "" {
		key = tag
	}
	var crc uint16
	for i := range len(key) {
		crc ^= uint16(key[i]) << 8
		for range 8 {
			crc = crc<<1 ^ crc>>15*0x1021
		}
	}
	return int(crc % slotCount)
}
