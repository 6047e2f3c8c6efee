package hub_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/dispatch"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// newCachingHub returns a hub whose one cache takes a key as its argument, or nothing for all keys.
func newCachingHub(t *testing.T, st store.Store) *plane {
	t.Helper()
	source, err := snapshot.New(snapshot.Options{Store: st, Encoder: &countingEncoder{}, Kinds: []string{"services"}})
	if err != nil {
		t.Fatal(err)
	}
	cache := hub.Cache{Plugin: "cache", Purges: []string{"purge"}, MemoryOnly: func(a json.RawMessage) json.RawMessage { return a }}
	return newPlane(t, hub.Options{Store: st, Source: source, Caches: []hub.Cache{cache}})
}

// cachingNode is a data plane with a cache.
type cachingNode struct {
	t       *testing.T
	id      string
	session *hub.Session // nil while disconnected

	mu       sync.Mutex
	position store.Position
	cache    map[string]bool // true for an entry that has been purged
	refusals int             // commands to refuse as busy
}

func (n *cachingNode) connect(h *plane) {
	s, err := h.Connect(hub.Hello{NodeID: n.id, BootID: "b", Position: n.position})
	if err != nil {
		n.t.Fatal(err)
	}
	n.session = s
	go func() {
		for d, err := s.Next(n.t.Context(), nil); err == nil; d, err = s.Next(n.t.Context(), nil) {
			n.handle(s, &d)
			s.Sent(d)
		}
	}()
}

func (n *cachingNode) handle(s *hub.Session, d *hub.Delivery) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case d.Command != nil && n.refusals > 0:
		n.refusals--
		s.CompleteCommand(d.Command.ID, nil, dispatch.ErrBusy)
		return
	case d.Command != nil:
		maps.DeleteFunc(n.cache, func(key string, _ bool) bool { return d.Command.Arguments == nil || string(d.Command.Arguments) == key })
		s.CompleteCommand(d.Command.ID, nil, nil)
		return
	case d.Step != nil:
		n.position = d.Step.To
	case d.Snapshot != nil:
		n.position = d.Snapshot.To
	}
	for key, purged := range n.cache {
		if purged {
			n.t.Errorf("node %s got revision %d while it has the purged entry %s", n.id, n.position.Revision, key)
		}
	}
	s.Applied(n.position, 0, nil, nil)
}

func (n *cachingNode) disconnect() {
	if s := n.session; s != nil {
		s.Close(io.ErrUnexpectedEOF)
		n.session = nil
	}
}

// A node gets no configuration while it has a purged entry, and keeps the other entries unless it has
// missed more than the log holds.
func TestPurgesSurviveDisconnectsAndRestarts(t *testing.T) {
	for seed := range uint64(8) {
		withSynctestHub(t, func(t *testing.T, _ *plane, st *busyStore) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			overflows := seed == 0
			first := st.put(t, "first")
			nodes := make([]*cachingNode, 3)

			var h *plane
			var stop func()
			start := func() {
				h = newCachingHub(t, st.Store)
				stopHub := h.start(t)
				stop = func() {
					for _, n := range nodes {
						n.disconnect()
					}
					stopHub()
				}
			}

			purge := func(key int) {
				h.Broadcast(t.Context(), "cache", "purge", key)
				synctest.Wait()
				for _, n := range nodes {
					if _, cached := n.cache[strconv.Itoa(key)]; cached {
						n.cache[strconv.Itoa(key)] = true
					}
				}
			}

			start()
			for i := range nodes {
				nodes[i] = &cachingNode{t: t, id: strconv.Itoa(i), position: first, cache: map[string]bool{"never purged": false}}
				nodes[i].connect(h)
			}

			for step := range 60 {
				synctest.Wait()
				switch n := nodes[rnd.IntN(len(nodes))]; rnd.IntN(12) {
				case 0, 1, 2:
					n.cache[strconv.Itoa(rnd.IntN(4))] = false
				case 3, 4:
					purge(rnd.IntN(4))
				case 5:
					n.disconnect()
				case 6, 7:
					n.disconnect()
					n.connect(h)
				case 8:
					n.refusals = 2
				case 9:
					stop()
					start()
				default:
					st.put(t, strconv.Itoa(step))
				}
			}

			if overflows {
				nodes[0].disconnect()
				for key := range 300 {
					purge(key)
				}
			}

			synctest.Wait()
			last := st.put(t, "last")
			for _, n := range nodes {
				if n.session == nil {
					n.connect(h)
				}
			}
			time.Sleep(time.Minute)
			synctest.Wait()

			for _, n := range nodes {
				if _, kept := n.cache["never purged"]; n.position != last || !kept && !overflows {
					t.Errorf("seed %d: node %s is at revision %d of %d, with the entries %v", seed, n.id, n.position.Revision, last.Revision, n.cache)
				}
			}
			stop()
		})
	}
}

// fullStore fails every write.
type fullStore struct{ store.Store }

func (fullStore) Update(context.Context, store.Info, func(store.WriteTx) error) (store.Position, error) {
	return store.Position{}, store.ErrFull
}

func TestPurgeThatCannotBeStoredFailsForAbsentNodes(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, _ *plane, st *busyStore) {
		h := newCachingHub(t, fullStore{st.Store})
		join(t, h, hub.Hello{}).Close(io.EOF)
		lost := join(t, h, hub.Hello{})
		lost.Close(io.ErrUnexpectedEOF)
		replies := h.Broadcast(t.Context(), "cache", "purge", 1)
		if len(replies) != 1 || replies[0].NodeID != lost.NodeID() || !errors.Is(replies[0].Err, store.ErrFull) {
			t.Errorf("got %v, want the store's error for the lost node only", replies)
		}
	})
}
