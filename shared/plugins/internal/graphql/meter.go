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
	InBackground(work func(context.Context, *pdk.Exchange))
}

// denialError is the error of PostToService for a 401 or 403.
type denialError interface {
	error
	Denial() (status int, challenge string)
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
	// attempts is indexed by a hash of the caller and its headers, so that bad credentials do not stop good ones.
	attempts [16]attempt
}

type attempt struct {
	hash  uint64
	ended time.Time
	err   error
}

// answers reports whether a's result stands in for a new attempt. A denial holds only for the same credentials.
func (a *attempt) answers(hash uint64) bool {
	return time.Since(a.ended) < introspectionPause && (a.hash == hash || !isDenial(a.err))
}

func isDenial(err error) bool { return errors.As(err, new(denialError)) }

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
	callerHash := maphash.String(callerSeed, caller)
	if types != nil {
		cost, err := price()
		if !errors.Is(err, errUnknownField) {
			if host, ok := x.Kept.(serviceHost); ok && due {
				host.InBackground(func(ctx context.Context, detached *pdk.Exchange) {
					_ = m.refresh(ctx, detached, s, types, callerHash) // the old schema stays in use
				})
			}
			return cost, err
		}
	}
	err = m.refresh(context.Background(), x, s, types, callerHash)
	if isDenial(err) {
		return 0, err
	}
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
func (m *Meter) refresh(ctx context.Context, x *pdk.Exchange, s *cachedSchema, old *typeSystem, callerHash uint64) error {
	ctx, cancel := context.WithTimeout(ctx, introspectionTimeout)
	defer cancel()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.types.Load() != old {
		return nil
	}
	var header pdk.Header
	hash := callerHash
	for _, f := range x.Request.Header.Fields() {
		if m.AllHeaders || strings.EqualFold(f.Name, "Authorization") {
			header.Add(f.Name, f.Value)
			hash += maphash.Comparable(callerSeed, [2]string{f.Name, f.Value})
		}
	}
	last := &s.attempts[hash%uint64(len(s.attempts))]
	if last.answers(hash) {
		return last.err
	}
	types, err := introspect(ctx, x, &header)
	*last = attempt{hash, time.Now(), err}
	if err != nil {
		return err
	}
	if old != nil {
		types.inherit(old)
	}
	s.types.Store(types)
	return nil
}

func introspect(ctx context.Context, x *pdk.Exchange, header *pdk.Header) (*typeSystem, error) {
	host, ok := x.Kept.(serviceHost)
	if !ok {
		return nil, errors.New("the host cannot call services")
	}
	header.Set("Content-Type", JSONType)
	header.Set("Accept", JSONType)
	header.Set("Accept-Encoding", "identity")
	body, err := host.PostToService(ctx, header, []byte(introspection), maxSchemaSize)
	if err != nil {
		return nil, err
	}
	if err := x.ReserveTemporary(payload.TreeCost(body, 0)); err != nil {
		return nil, err
	}
	return readTypes(body)
}
