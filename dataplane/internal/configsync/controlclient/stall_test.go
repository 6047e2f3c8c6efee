package controlclient_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/controlclient"
	"github.com/sluice-gateway/sluice/dataplane/internal/metering/counters"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
)

// largeTraffic reports traffic for many routes.
type largeTraffic struct{}

func (largeTraffic) Slices(after uint64, _ int) []counters.Slice {
	if after > 0 {
		return nil
	}
	s := counters.Slice{Sequence: 1, End: time.Now(), Length: time.Second}
	for i := range 1500 {
		s.Deltas = append(s.Deltas, counters.Delta{Key: counters.Key{Route: fmt.Sprint(i, strings.Repeat("x", 200))}})
	}
	return []counters.Slice{s}
}
func (largeTraffic) Confirm(uint64) {}

// The node must end a session whose control plane stops reading and sending, even though it still
// responds to HTTP/2 pings.
func TestStalledStreamEndsSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeControlPlane(t)
		cl := c.start(&applier{}, func(o *controlclient.Options) { o.Traffic = largeTraffic{} })
		s := c.acceptNode(time.Second) // three missed heartbeats take three seconds
		// Send heartbeats until the node sends its traffic, then go silent.
		end := time.Now().Add(2500 * time.Millisecond)
		for time.Now().Before(end) {
			s.send(&configv1.SyncResponse{Message: &configv1.SyncResponse_Beat{Beat: &configv1.Beat{Position: positionOf(9, nil)}}})
			time.Sleep(200 * time.Millisecond)
		}
		time.Sleep(9 * time.Second)
		if f := cl.Status(); f.Connected {
			t.Errorf("nothing was heard for nine beats, and the node takes itself for connected: %+v", f)
		}
		s.end <- nil
	})
}

func TestSlowDiskBlocksNeitherAckNorReconnect(t *testing.T) {
	t.Parallel()
	c, dir := newFakeControlPlane(t), t.TempDir()
	cache := openCache(t, dir)
	a := &applier{}
	cl := c.start(a, func(o *controlclient.Options) { o.Cache = cache })
	s := c.acceptNode(time.Minute)

	first := entities{"1": "a"}
	s.snapshot(1, first, false)
	s.ack(configv1.Ack_STATE_APPLIED)
	s.ack(configv1.Ack_STATE_PERSISTED)

	// Simulate a slow disk: another Save holds the cache lock.
	held, release := make(chan struct{}), make(chan struct{})
	busy := make(chan struct{})
	go func() {
		defer close(busy)
		_ = cache.Save(config.Update{}, func() (config.Position, []config.Change) {
			close(held)
			<-release
			return cl.Status().Position, []config.Change{{Op: config.Put, Kind: "services", ID: "1", Body: []byte("b")}}
		})
	}()
	<-held

	second := entities{"1": "b"}
	s.frame(positionOf(1, first), positionOf(2, second), &configv1.Change{Op: configv1.Change_OP_PUT, Kind: "services", Id: "1", Body: []byte("b")})
	s.ack(configv1.Ack_STATE_APPLIED)
	s.end <- nil
	c.acceptNode(time.Minute)

	close(release)
	<-busy
}

// If the stream breaks before an update is synced to disk, the next session reports it as persisted.
func TestPersistedAfterReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeControlPlane(t)
		c.start(&applier{}, func(o *controlclient.Options) { o.Cache = openCache(t, t.TempDir()) })
		s := c.acceptNode(time.Second)
		first, second := entities{"1": "a"}, entities{"1": "b"}
		s.snapshot(1, first, false)
		s.ack(configv1.Ack_STATE_APPLIED)
		s.ack(configv1.Ack_STATE_PERSISTED)
		// The next fsync is a second away, and the node reconnects sooner.
		s.frame(positionOf(1, first), positionOf(2, second), putChanges(second)...)
		s.ack(configv1.Ack_STATE_APPLIED)
		s.end <- nil
		s = c.acceptNode(time.Second)
		// Revision 1 may be reported again first. Without a report of 2, the stream times out.
		for revision := uint64(0); revision != 2; {
			revision = s.ack(configv1.Ack_STATE_PERSISTED).GetPosition().GetRevision()
		}
	})
}
