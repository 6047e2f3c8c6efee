package graphql

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

const (
	introspectionTimeout = 10 * time.Second
	// introspectionPause is the least time between two introspections for one caller.
	introspectionPause = time.Second
	schemaTTL          = time.Minute
	// schemaIdleTime is how long the schema of a service without requests is kept at least.
	schemaIdleTime = time.Hour
)

// ErrIntrospection means that the service's schema is unknown.
var ErrIntrospection = errors.New("GraphQL introspection failed")

var callerSeed = maphash.MakeSeed()

// serviceHost is implemented by the data plane's [pdk.Exchange.Kept].
type serviceHost interface {
	PostToService(ctx context.Context, header *pdk.Header, body []byte, limit int64) ([]byte, error)
}

// Meter computes the cost of requests. It is safe for concurrent use.
type Meter struct {
	// PlainCost is the cost of an operation, and of a field without a decoration.
	PlainCost float64
	// AllHeaders makes introspection send all of the request's headers, and not only Authorization.
	AllHeaders bool
	// Schemas caches the services' schemas. Meters may share it.
	Schemas *sync.Map
}

type serviceKey struct {
	id, host, path string
	port           int
}

type cachedSchema struct {
	types atomic.Pointer[typeSystem]
	// checked is when the last periodic refresh began, in Unix seconds.
	checked atomic.Int64
	// turn is a semaphore that allows one introspection at a time, and guards attempts.
	turn chan struct{}
	// attempts is indexed by a hash of the caller, so that one caller's bad credentials do not stop the others.
	attempts [16]attempt
}

type attempt struct {
	ended time.Time
	err   error
}

// Cost returns the cost of a request that has a service. caller is its counter key.
func (m *Meter) Cost(x *pdk.Exchange, caller string) (float64, error) {
	batch, err := readBatch(x)
	if err != nil || len(batch) == 0 {
		return 0, err
	}
	operations := make([]*Operation, len(batch))
	for i, v := range batch {
		operations[i], err = readOperation(x, v)
		if err != nil {
			return 0, err
		}
	}
	s := m.schemaOf(x)
	types := s.types.Load()
	price := func() (float64, error) {
		p := pricer{x: x, types: s.types.Load(), plain: m.PlainCost}
		return p.batch(operations)
	}
	due := s.claimRefresh()
	if types != nil && !due {
		cost, err := price()
		if !errors.Is(err, errUnknownField) {
			return cost, err
		}
	}
	err = m.refresh(x, s, types, caller)
	if s.types.Load() == nil {
		return 0, fmt.Errorf("%w: %w", ErrIntrospection, err)
	}
	return price()
}

func (m *Meter) schemaOf(x *pdk.Exchange) *cachedSchema {
	key := serviceKey{x.Service.ID, x.Service.Host, x.Service.Path, x.Service.Port}
	if s, ok := m.Schemas.Load(key); ok {
		return s.(*cachedSchema)
	}
	for other, s := range m.Schemas.Range {
		if time.Since(time.Unix(s.(*cachedSchema).checked.Load(), 0)) > schemaIdleTime {
			m.Schemas.Delete(other)
		}
	}
	added := &cachedSchema{turn: make(chan struct{}, 1)}
	added.checked.Store(time.Now().Unix())
	s, _ := m.Schemas.LoadOrStore(key, added)
	return s.(*cachedSchema)
}

// claimRefresh returns true to one request in each schemaTTL.
func (s *cachedSchema) claimRefresh() bool {
	last := s.checked.Load()
	if time.Since(time.Unix(last, 0)) < schemaTTL {
		return false
	}
	return s.checked.CompareAndSwap(last, time.Now().Unix())
}

// refresh replaces old, which may be nil, unless another request has done so.
func (m *Meter) refresh(x *pdk.Exchange, s *cachedSchema, old *typeSystem, caller string) error {
	ctx, cancel := context.WithTimeout(context.Background(), introspectionTimeout)
	defer cancel()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	last := &s.attempts[maphash.String(callerSeed, caller)%uint64(len(s.attempts))]
	if s.types.Load() != old || time.Since(last.ended) < introspectionPause {
		return last.err
	}
	types, err := m.introspect(ctx, x)
	*last = attempt{time.Now(), err}
	if err != nil {
		return err
	}
	if old != nil {
		types.inherit(old)
	}
	s.types.Store(types)
	return nil
}

func (m *Meter) introspect(ctx context.Context, x *pdk.Exchange) (*typeSystem, error) {
	host, ok := x.Kept.(serviceHost)
	if !ok {
		return nil, errors.New("the host cannot call services")
	}
	var header pdk.Header
	for _, f := range x.Request.Header.Fields() {
		if m.AllHeaders || strings.EqualFold(f.Name, "Authorization") {
			header.Add(f.Name, f.Value)
		}
	}
	header.Set("Content-Type", JSONType)
	header.Set("Accept", JSONType)
	header.Set("Accept-Encoding", "identity")
	body, err := host.PostToService(ctx, &header, []byte(introspection), maxSchemaSize)
	if err != nil {
		return nil, err
	}
	if err := x.ReserveTemporary(payload.TreeCost(body, 0)); err != nil {
		return nil, err
	}
	return readTypes(body)
}
