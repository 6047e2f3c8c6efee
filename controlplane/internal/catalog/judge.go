package catalog

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// errLater ends a transaction that needs to know what its judge does not know yet.
var errLater = errors.New("validation is slow")

// judge finds out for one write what takes long: whether a filter in WebAssembly takes its
// configuration, whether a large function in Lua compiles, the hash of a password. That must
// not be in a transaction, for which all other writes wait. A transaction that needs such an
// answer asks for it and ends with errLater; once the answer is there it is made again. An
// answer is good only for exactly what was asked: when the stored entity has changed in
// between, the question is another one.
type judge struct {
	mu      sync.Mutex
	answers map[question]*answer
	open    []*answer // that nobody has yet
	// workspace is the one that the write makes, nil for none. It is the same each time, for the
	// ids of what is in it are made from its own, and questions are about them.
	workspace schema.Object
}

// question is a hash of all that an answer depends on.
type question [sha256.Size]byte

type answer struct {
	find func() (schema.Object, error)
	o    schema.Object
	err  error
	// known is set outside of transactions only.
	known bool
}

// ask returns what find does, or errLater when that is not known yet. find must depend on
// nothing else than what about has.
func (j *judge) ask(find func() (schema.Object, error), about ...any) (schema.Object, error) {
	h := sha256.New()
	for _, v := range about {
		b, err := schema.EncodeJSON(v)
		if err != nil {
			return nil, fmt.Errorf("encode entity for validation: %w", err)
		}
		_ = binary.Write(h, binary.BigEndian, uint64(len(b))) // a hash never fails
		_, _ = h.Write(b)
	}
	q := question(h.Sum(nil))
	if a := j.find(q, find); a.known {
		return schema.Clone(a.o), a.err
	}
	return nil, errLater
}

func (j *judge) find(q question, find func() (schema.Object, error)) *answer {
	j.mu.Lock()
	defer j.mu.Unlock()
	a := j.answers[q]
	if a == nil {
		a = &answer{find: find}
		if j.answers == nil {
			j.answers = map[question]*answer{}
		}
		j.answers[q] = a
		j.open = append(j.open, a)
	}
	return a
}

// answer finds out what was asked, as far as places has room for it. It is called while no
// transaction is open.
func (j *judge) answer(ctx context.Context, places chan struct{}) error {
	open := j.open
	j.open = nil
	return inParallel(open, func(a *answer) error {
		if err := ctx.Err(); err != nil {
			return err // nobody waits for it any more
		}
		select {
		case places <- struct{}{}:
			defer func() { <-places }()
		case <-ctx.Done():
			return ctx.Err()
		}
		a.o, a.err = a.find()
		a.known, a.find = true, nil
		return nil
	})
}

// judged calls try, which runs a transaction with the catalog that it is given, until all that
// takes long is known.
func (c *Catalog) judged(ctx context.Context, try func(c *Catalog) (store.Position, error)) (store.Position, error) {
	with := *c
	with.judge = new(judge)
	for {
		p, err := try(&with)
		if !errors.Is(err, errLater) {
			return p, err
		}
		if err := with.judge.answer(ctx, c.judging); err != nil {
			return store.Position{}, err
		}
	}
}

// update is the store's Update for what checks entities.
func (c *Catalog) update(ctx context.Context, info store.Info, fn func(c *Catalog, tx store.WriteTx) error) (store.Position, error) {
	return c.judged(ctx, func(c *Catalog) (store.Position, error) {
		return c.o.Store.Update(ctx, info, func(tx store.WriteTx) error { return fn(c, tx) })
	})
}

// load is the same for the store's Load.
func (c *Catalog) load(ctx context.Context, info store.Info, fn func(c *Catalog, tx store.BulkTx) error) (store.Position, error) {
	return c.judged(ctx, func(c *Catalog) (store.Position, error) {
		return c.o.Store.Load(ctx, info, func(tx store.BulkTx) error { return fn(c, tx) })
	})
}

// process brings an entity into the form that is stored, and asks whether a data plane could
// load it.
func (c *Catalog) process(k *kind, in schema.Object, op schema.Op, stored schema.Object) (schema.Object, error) {
	find := func() (schema.Object, error) {
		o, err := k.schema.Process(in, op, stored)
		if err != nil {
			return nil, err
		}
		return o, c.check(k, o)
	}
	if c.judge == nil || !k.takesLong(in, op, stored) {
		return find()
	}
	return c.judge.ask(find, k.name, int64(op), in, stored)
}

// mayTakeLong tells whether some entities of a kind take long to judge.
func (k *kind) mayTakeLong() bool { return k.name == kindPlugins || k.schema.Slow != nil }

// largeConfig is the size of a plugin's config, in bytes, from which on it takes long to judge
// whatever it is: a template, a certificate or patterns.
const largeConfig = 16 << 10

func (k *kind) takesLong(in schema.Object, op schema.Op, stored schema.Object) bool {
	if k.schema.TakesLong(in, op, stored) {
		return true
	}
	return k.name == kindPlugins && (textIn(in["config"]) >= largeConfig || op == schema.Update && textIn(stored["config"]) >= largeConfig)
}

// textIn is how many bytes the texts of a value have.
func textIn(v any) (n int) {
	switch v := v.(type) {
	case string:
		return len(v)
	case []any:
		for _, e := range v {
			n += textIn(e)
		}
	case schema.Object:
		for _, e := range v {
			n += textIn(e)
		}
	}
	return n
}
