package validate

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// ErrRetry aborts a transaction that needs a validation result that is not cached yet.
var ErrRetry = errors.New("validation is slow")

// deferredValidator runs the expensive validations of one write outside the store transaction, which
// blocks all other writers. Examples are configuring a Wasm filter, compiling a large Lua function and
// hashing a password.
//
// A transaction that needs such a result queues the work and aborts with ErrRetry. It is retried once
// the result is cached. Results are keyed by all their inputs, so if the stored entity changes in
// between, the validation runs again.
type deferredValidator struct {
	mu      sync.Mutex
	results map[cacheKey]*validation
	pending []*validation // queued, not yet computed
}

// cacheKey is a hash of all inputs of a validation.
type cacheKey [sha256.Size]byte

type validation struct {
	compute func() (schema.Object, error)
	o       schema.Object
	err     error
	// done is set only outside transactions.
	done bool
}

// cachedResultOrQueue returns the cached result of compute, or queues compute and returns ErrRetry. compute must
// depend only on inputs.
func (j *deferredValidator) cachedResultOrQueue(compute func() (schema.Object, error), inputs ...any) (schema.Object, error) {
	h := sha256.New()
	for _, v := range inputs {
		b, err := schema.EncodeJSON(v)
		if err != nil {
			return nil, fmt.Errorf("encode entity for validation: %w", err)
		}
		_ = binary.Write(h, binary.BigEndian, uint64(len(b))) // writing to a hash never fails
		_, _ = h.Write(b)
	}
	key := cacheKey(h.Sum(nil))
	if a := j.entry(key, compute); a.done {
		return schema.Clone(a.o), a.err
	}
	return nil, ErrRetry
}

func (j *deferredValidator) entry(key cacheKey, compute func() (schema.Object, error)) *validation {
	j.mu.Lock()
	defer j.mu.Unlock()
	a := j.results[key]
	if a == nil {
		a = &validation{compute: compute}
		if j.results == nil {
			j.results = map[cacheKey]*validation{}
		}
		j.results[key] = a
		j.pending = append(j.pending, a)
	}
	return a
}

// runPending runs the queued validations. The slots semaphore limits their concurrency. It must be
// called outside a transaction.
func (j *deferredValidator) runPending(ctx context.Context, slots chan struct{}) error {
	pending := j.pending
	j.pending = nil
	return InParallel(pending, func(a *validation) error {
		if err := ctx.Err(); err != nil {
			return err // the request was canceled
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
			return ctx.Err()
		}
		a.o, a.err = a.compute()
		a.done = true
		a.compute = nil
		return nil
	})
}

// Retry calls try, which runs a transaction with the validator passed to it, and retries
// until all expensive validation results are cached.
func (v *Validator) Retry(ctx context.Context, try func(v *Validator) (store.Position, error)) (store.Position, error) {
	attempt := *v
	attempt.deferred = new(deferredValidator)
	for {
		p, err := try(&attempt)
		if !errors.Is(err, ErrRetry) {
			return p, err
		}
		if err := attempt.deferred.runPending(ctx, v.slots); err != nil {
			return store.Position{}, err
		}
	}
}

// MayBeExpensive reports whether any entity of the kind can be expensive to validate.
func MayBeExpensive(k *model.Kind) bool { return k.Name == model.Plugins || k.Schema.Slow != nil }

// largeConfigBytes is the plugin config size, in bytes, at which validation always counts as expensive. A
// config of that size may contain templates, certificates or regular expressions.
const largeConfigBytes = 16 << 10

func isExpensive(k *model.Kind, in schema.Object, op schema.Op, stored schema.Object) bool {
	if k.Schema.IsExpensive(in, op, stored) {
		return true
	}
	if k.Name != model.Plugins {
		return false
	}
	if stringBytes(in["config"]) >= largeConfigBytes {
		return true
	}
	return op == schema.Update && stringBytes(stored["config"]) >= largeConfigBytes
}

// stringBytes returns the total length of the strings in a value.
func stringBytes(v any) (n int) {
	switch v := v.(type) {
	case string:
		return len(v)
	case []any:
		for _, e := range v {
			n += stringBytes(e)
		}
	case schema.Object:
		for _, e := range v {
			n += stringBytes(e)
		}
	}
	return n
}
