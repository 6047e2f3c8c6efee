package jwtsigner

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
)

const (
	// keyTimeout bounds a write to the control plane, and a request's wait for a new key.
	keyTimeout      = 10 * time.Second
	keyPollInterval = 10 * time.Millisecond
	// createPause and rotatePause separate a node's attempts to change a keyset.
	createPause = time.Second
	rotatePause = 10 * time.Second
)

// generatedKey supplies a node with the key of one keyset and algorithm. It uses only keys that have
// arrived in the configuration, so the JWKS lists every key that signs.
type generatedKey struct {
	name, algorithm string
	control         pdk.Control
	log             hclog.Logger

	parsed atomic.Pointer[parsedKey]

	work sync.WaitGroup
	mu   sync.Mutex
	// changing is set while a change runs. ended and err describe the last one.
	changing bool
	ended    time.Time
	err      error
}

type parsedKey struct {
	keysetID string
	key      *jose.JSONWebKey // nil if the keyset has none for the algorithm
}

func sharedKey(env pdk.Env, name, algorithm string) *generatedKey {
	fresh := &generatedKey{name: name, algorithm: algorithm, control: env.Control(), log: env.Logger()}
	g, _ := env.Shared("key/"+algorithm+"/"+name, func() any { return fresh }).(*generatedKey)
	if g == fresh {
		// Upstreams may fetch the JWKS before the first request. If the keyset exists, this changes nothing.
		_ = g.startAdding(&keyset{Name: name, RotatedAt: time.Now().Unix()}) // there is no earlier failure
	}
	return g
}

// Close waits for a running change.
func (g *generatedKey) Close() error {
	g.work.Wait()
	return nil
}

// current returns the key. It also starts a rotation if period is not 0 and the key is older than period.
func (g *generatedKey) current(x *pdk.Exchange, period time.Duration) (*jose.JSONWebKey, error) {
	set, key := g.find(x.View)
	if key == nil {
		return g.await(x)
	}
	if now := x.Start; period > 0 && now.Sub(time.Unix(set.RotatedAt, 0)) >= period {
		_ = g.startChange(set, rotatePause, func() (*keyset, error) { return set.rotated(now) }) // the old key still works
	}
	return key, nil
}

// find returns the keyset, which is empty if view lacks it, and the key or nil.
func (g *generatedKey) find(view pdk.View) (*keyset, *jose.JSONWebKey) {
	set, _ := view.ByKey(keysets, "name", g.name).(*keyset)
	if set == nil {
		return &keyset{Name: g.name, RotatedAt: time.Now().Unix()}, nil
	}
	parsed := g.parsed.Load()
	if parsed == nil || parsed.keysetID != set.ID {
		parsed = &parsedKey{keysetID: set.ID}
		ring, _ := set.keyring() // adding the missing key reports the error
		if i := slices.IndexFunc(ring.Keys, func(k jose.JSONWebKey) bool { return k.Algorithm == g.algorithm }); i >= 0 {
			parsed.key = &ring.Keys[i]
		}
		g.parsed.Store(parsed)
	}
	return set, parsed.key
}

// await creates the key, and waits until the configuration has it, or has a key that another node created first.
func (g *generatedKey) await(x *pdk.Exchange) (*jose.JSONWebKey, error) {
	for began := time.Now(); time.Since(began) < keyTimeout; time.Sleep(keyPollInterval) {
		set, key := g.find(x.Host().LatestView())
		if key != nil {
			return key, nil
		}
		if err := g.startAdding(set); err != nil {
			return nil, idp.Unavailable("create signing key", err)
		}
	}
	return nil, idp.Unavailable("create signing key", errors.New("timed out waiting for the control plane"))
}

func (g *generatedKey) startAdding(set *keyset) error {
	return g.startChange(set, createPause, func() (*keyset, error) { return set.withKey(g.algorithm) })
}

// startChange replaces set in the background, unless a change is running. If the last change ended less than
// pause ago, it only returns that change's error.
func (g *generatedKey) startChange(set *keyset, pause time.Duration, successor func() (*keyset, error)) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.changing {
		return nil
	}
	if time.Since(g.ended) < pause {
		return g.err
	}

	g.changing = true
	g.work.Go(func() {
		err := g.replace(set, successor)
		if err != nil && set.ID != "" { // requests report a missing keyset
			g.log.Warn("cannot change keyset", "keyset", g.name, "error", err)
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		g.changing = false
		g.ended = time.Now()
		g.err = err
	})

	return nil
}

func (g *generatedKey) replace(set *keyset, successor func() (*keyset, error)) error {
	next, err := successor()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), keyTimeout)
	defer cancel()
	err = g.control.Write(ctx, set.replacement(next)...)
	if lostRace(err) {
		return nil
	}
	return err
}
