package hub_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/cluster/roothash"
)

// flakyNode is a node that randomly delays, rejects, diverges and reconnects, except on the last
// revision.
type flakyNode struct {
	t      *testing.T
	hub    *plane
	hello  hub.Hello
	last   uint64
	random *rand.Rand
	at     atomic.Pointer[store.Position]
	work   sync.WaitGroup
}

// lockedSource is a random source that goroutines can share.
type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}

func randomDelay(random *rand.Rand) {
	if random.IntN(3) == 0 {
		time.Sleep(time.Duration(random.Int64N(int64(150 * time.Millisecond))))
	}
}

// run connects and responds until ctx is done. It uses no heartbeats, since they would make the sender
// poll and hide a lost wakeup.
func (f *flakyNode) run(ctx context.Context) {
	for ctx.Err() == nil {
		f.hello.Position = *f.at.Load()
		s, err := f.hub.Connect(f.hello)
		if err != nil {
			f.t.Error(err)
			return
		}
		defer s.Close(nil)
		if _, err := s.Greet(); err != nil {
			f.t.Error(err)
		}
		for ctx.Err() == nil {
			d, err := s.Next(ctx, nil)
			if err != nil || d.Goodbye != nil {
				break
			}
			randomDelay(f.random)
			s.Sent(d)
			f.work.Go(func() { f.respond(s, &d) })
			if f.random.IntN(30) == 0 {
				break
			}
		}
	}
}

func (f *flakyNode) respond(s *hub.Session, d *hub.Delivery) {
	randomDelay(f.random)
	at := *f.at.Load()
	var to store.Position
	var err error
	switch {
	case d.Query != nil && d.Query.Buckets == nil:
		err = s.Inventory(hub.Inventory{Position: at, Hashes: make([]roothash.BucketHash, roothash.Buckets)})
	case d.Query != nil:
		err = s.Inventory(hub.Inventory{Position: at, Last: true})
	case d.Manifest != nil:
		err = s.Inventory(hub.Inventory{})
	case d.Command != nil:
		s.CompleteCommand(d.Command.ID, nil, nil)
	case d.Step != nil:
		to = d.Step.To
	case d.Snapshot != nil:
		to = d.Snapshot.To
	}
	if err != nil && !s.Ended() {
		f.t.Error(err)
	}

	switch n := f.random.IntN(10); {
	case to == store.Position{} || s.Ended():
	case n == 0 && to.Revision < f.last:
		s.Rejected(to, at, nil)
	case n < 3 && to.Revision < f.last:
		s.Diverged(to, at)
	default:
		f.at.Store(&to)
		s.Applied(to, 0, nil, nil)
	}
}

// All nodes reach the last revision promptly, whatever they and other nodes did before.
func TestNoLostWakeups(t *testing.T) {
	const changes = 60
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 0))
		withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
			ctx, cancel := context.WithCancel(t.Context())
			first := st.put(t, "first")
			st.positions <- first

			nodes := make([]*flakyNode, 40)
			for i := range nodes {
				f := &flakyNode{t: t, hub: h, last: first.Revision + changes, hello: hub.Hello{
					NodeID: uuid.New().String(), BootID: "b", Repair: i%2 == 0, Manifest: i%3 == 0, Form: snapshot.Form(i % 4),
				}}
				f.random = rand.New(&lockedSource{source: rand.NewPCG(seed, uint64(i)+1)})
				f.at.Store(&store.Position{})
				if i%5 > 0 {
					f.at.Store(&first)
				}
				nodes[i] = f
				f.work.Go(func() { f.run(ctx) })
			}

			var head store.Position
			for i := range changes {
				if i == changes/2 { // as after a restore
					p, err := st.Store.(*bolt.Store).RaiseGeneration()
					if err != nil {
						t.Fatal(err)
					}
					st.positions <- p
					randomDelay(random)
				}

				head = st.put(t, fmt.Sprint(i))
				st.positions <- head
				randomDelay(random)
				if random.IntN(3) == 0 {
					go func() {
						ctx, cancel := context.WithTimeout(ctx, time.Second)
						defer cancel()
						h.Broadcast(ctx, "node", "name", nil)
					}()
				}
			}

			time.Sleep(3 * time.Second)
			for i, f := range nodes {
				if p := *f.at.Load(); p != head {
					t.Errorf("node %d serves revision %d, not %d", i, p.Revision, head.Revision)
				}
			}

			cancel()
			for _, f := range nodes {
				f.work.Wait()
			}
		})
	}
}
