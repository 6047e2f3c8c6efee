package proxycache

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Clients and upstreams choose the size of paths, headers and variants, so all count towards the limits.
func TestMemoryLimitsCoverEverythingThatIsKept(t *testing.T) {
	const limit = 200_000
	m := newMemory(limit)
	rnd := rand.New(rand.NewPCG(1, 2))
	text := func() string { return strings.Repeat("x", rnd.IntN(5000)) }
	for step := range 500 {
		k := numberedKey(1 + rnd.IntN(1+step/10))
		_ = m.save(nil, &entry{
			cacheAddress: cacheAddress{key: k, id: k}, url: k, expires: time.Unix(1, 0),
			labels: labels{Path: text()}, body: []byte(text()),
			header: []pdk.Field{{Name: "A", Value: text()}}, vary: []pdk.Field{{Name: "b", Value: fmt.Sprint(step)}},
		})

		var total, largest, resources int
		for i := range m.shards {
			for _, e := range m.shards[i].entries {
				size := 0
				for v := e; v != nil; v = v.next {
					size += len(v.labels.Path) + len(v.body) + len(v.header[0].Value)
				}
				total += size
				largest = max(largest, size)
				resources++
			}
		}
		if total > limit || largest > limit/4 {
			t.Fatalf("step %d: got %d bytes, %d of them in one entry, want at most %d and a quarter of that", step, total, largest, limit)
		}
		if got := len(m.urls.first); got != resources {
			t.Fatalf("step %d: got %d indexed URLs, want %d", step, got, resources)
		}
		if m.shard(&k).entries[k] == nil {
			t.Fatalf("step %d: the newest entry was evicted, want it kept", step)
		}
	}
}

func TestMemoryOfUncacheableURLsIsBounded(t *testing.T) {
	flights := newMemory(1).flights
	for i := range maxHitForPassKeys + 1 {
		own, _ := flights.join(new(numberedKey(i)), key{})
		flights.finish(own, false)
	}
	if got := len(flights.hitForPass) + len(flights.active); got > maxHitForPassKeys {
		t.Errorf("got %d keys, want at most %d", got, maxHitForPassKeys)
	}
}

func TestMemoryOfPublicURLsIsBounded(t *testing.T) {
	flights := newFlightGroup()
	for i := range maxPublicKeys + 1 {
		k := numberedKey(i)
		own, _ := flights.join(&k, key{1})
		flights.join(&k, key{2})
		own.public.Store(true)
		flights.finish(own, true)
	}
	if got := len(flights.public); got == 0 || got > maxPublicKeys {
		t.Errorf("got %d keys, want 1 to %d", got, maxPublicKeys)
	}
}

func TestBusyKeyStaysMarkedAmongManyOthers(t *testing.T) {
	flights := newFlightGroup()
	busy := key(sha256.Sum256(nil))
	var lost int
	for i := range 10 * markSlots {
		if i%100 == 0 {
			if !flights.isMarked(busy) {
				lost++
			}
			flights.mark(busy)
		}
		other := key(sha256.Sum256(fmt.Append(nil, i)))
		if flights.isMarked(other) {
			t.Fatalf("key %d is marked before its first response", i)
		}
		flights.mark(other)
	}
	if renewals := 10 * markSlots / 100; lost > renewals/50 {
		t.Errorf("the mark was lost before %d of %d renewals, want at most 2%%", lost, renewals)
	}
}

func TestRecentPagesAreBounded(t *testing.T) {
	var pages recentPages
	for page := range uint64(maxRecentPages + 1) {
		pages.swap(page, pageVisit{})
	}
	if got := len(pages.visits); got > maxRecentPages {
		t.Errorf("got %d pages, want at most %d", got, maxRecentPages)
	}
}

// A store keeps the same shared entries as its twin that never gets a personal one.
func TestPersonalEntriesNeverDisplaceSharedOnes(t *testing.T) {
	const limit = 200_000
	mixed := newMemory(limit)
	twin := newMemory(limit)
	rnd := rand.New(rand.NewPCG(157, 1))
	var mostPersonal int64
	for step := range 20_000 {
		pages := 1 + step%5000/25 // at times they leave room, and at times they do not fit
		k := numberedKey(1 + rnd.IntN(pages))
		shared := cacheAddress{key: k, id: k}
		personal := cacheAddress{key: k, id: numberedKey(1000 + rnd.IntN(2000)), personal: true}
		body := make([]byte, rnd.IntN(4000))
		switch action := rnd.IntN(1000); {
		case action < 2:
			divisor := 1 + rnd.Int64N(2)
			mixed.ShrinkCache(divisor)
			twin.ShrinkCache(divisor)
		case action < 100:
			_ = mixed.save(nil, &entry{cacheAddress: shared, body: body, expires: time.Unix(1, 0)})
			_ = twin.save(nil, &entry{cacheAddress: shared, body: body, expires: time.Unix(1, 0)})
		case action < 300:
			_, _ = mixed.load(new(pdk.Exchange), personal, key{})
		default:
			_ = mixed.save(nil, &entry{cacheAddress: personal, body: body, expires: time.Unix(1, 0)})
		}

		for page := range 200 {
			k := numberedKey(1 + page)
			if kept, want := mixed.shard(&k).entries[k] != nil, twin.shard(&k).entries[k] != nil; kept != want {
				t.Fatalf("step %d: page %d is kept: %t, want %t", step, page, kept, want)
			}
		}
		if used := mixed.used.Load(); used > mixed.ceiling.Load() {
			t.Fatalf("step %d: got %d bytes, want at most %d", step, used, mixed.ceiling.Load())
		}
		mostPersonal = max(mostPersonal, mixed.used.Load()-twin.used.Load())
	}

	if twin.used.Load() < twin.ceiling.Load()*9/10 || mostPersonal < limit*9/10 {
		t.Errorf("got %d shared bytes and at most %d personal ones, want each to fill the store", twin.used.Load(), mostPersonal)
	}
}

// overtakenMemory is a store in which a purge overtakes each save.
type overtakenMemory struct{ *memory }

func (m overtakenMemory) save(x *pdk.Exchange, e *entry) error {
	m.writes.countPurge(&entrySelector{})
	return m.memory.save(x, e)
}

func TestPurgeCoversAResponseThatIsBeingSaved(t *testing.T) {
	m := newMemory(1 << 20)
	p := &plugin{store: overtakenMemory{m}, writes: &m.writes}
	p.save(new(pdk.Exchange), &requestState{entry: &entry{body: []byte("old")}})
	if got := m.used.Load(); got != 0 {
		t.Errorf("got %d stored bytes, want 0", got)
	}
}

// All entries of one URL are in one shard.
func TestLeastRecentlyUsedEntryOfAnyShardIsEvicted(t *testing.T) {
	const capacity = 200
	m := newMemory(capacity * entryCost)
	rnd := rand.New(rand.NewPCG(3, 4))
	var order []cacheAddress // the least recently used is first
	for step := range 2000 {
		a := cacheAddress{id: numberedKey(step)}
		if step/500%2 == 1 {
			a.key = a.id
		}
		_ = m.save(nil, &entry{cacheAddress: a, expires: time.Unix(1, 0)})
		order = append(order, a)
		order = order[max(0, len(order)-capacity):]

		at := rnd.IntN(len(order))
		used := order[at]
		if e, _ := m.load(new(pdk.Exchange), used, key{}); e == nil {
			t.Fatalf("step %d: an entry was evicted that is among the last %d used", step, len(order)-at)
		}
		order = append(slices.Delete(order, at, at+1), used)
	}
}
