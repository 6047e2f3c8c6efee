package graphql

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

const (
	introspectionTimeout = 10 * time.Second
	// introspectionPause is the least time between two introspections for one caller.
	introspectionPause = time.Second
	schemaTTL          = time.Minute
	// refreshRetryDelay replaces schemaTTL after a failure, which may be due to one caller's credentials.
	refreshRetryDelay = 5 * time.Second
	// schemaIdleTime is how long the schema of a service without requests is kept at least.
	schemaIdleTime = time.Hour
)

// ErrIntrospection means that the service's schema is needed and unknown.
var ErrIntrospection = errors.New("GraphQL introspection failed")

var callerSeed = maphash.MakeSeed()

// Meter computes the cost of requests. It is safe for concurrent use.
type Meter struct {
	// PlainCost is the cost of an operation, and of a field without a decoration.
	PlainCost float64
	// AllHeaders makes introspection send all of the request's headers, and not only Authorization.
	AllHeaders bool
	// LogOnly keeps Cost from waiting for introspection, and from changing the request.
	LogOnly bool
	// WebSocketCost is the cost of opening a WebSocket. With 0, that is refused.
	WebSocketCost float64
	// Logger gets the failures of introspection. It is required.
	Logger hclog.Logger
	// Schemas caches the services' schemas. Meters may share it.
	Schemas *sync.Map

	configured *typeSystem
}

type serviceKey struct {
	id, host, path string
	port           int
}

type cachedSchema struct {
	types atomic.Pointer[typeSystem]
	// due is when the next periodic refresh may begin, in Unix seconds.
	due atomic.Int64
	// failed is set if the last introspection failed.
	failed atomic.Bool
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

// isDenial reports whether the service refused the caller's credentials.
func isDenial(err error) bool {
	e, ok := errors.AsType[*pdk.StatusError](err)
	return ok && (e.Status == http.StatusUnauthorized || e.Status == http.StatusForbidden)
}

// isRefusal reports whether the service is up, but does not show its schema.
func isRefusal(err error) bool {
	if errors.Is(err, errNoSchema) {
		return true
	}
	e, ok := errors.AsType[*pdk.StatusError](err)
	return ok && e.Status/100 == 4 && e.Status != http.StatusTooManyRequests
}

// Cost returns the cost of a request that has a service. caller is its counter key.
func (m *Meter) Cost(x *pdk.Exchange, caller string) (float64, error) {
	if m.WebSocketCost > 0 && x.Request.OpensWebSocket() {
		return m.WebSocketCost, checkHandshake(x)
	}

	batch, err := m.readBatch(x)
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

	if m.configured != nil {
		return m.price(x, m.configured, operations)
	}
	return m.priceByIntrospection(x, maphash.String(callerSeed, caller), operations)
}

// price returns the cost of operations. If types is nil, it guesses the types.
func (m *Meter) price(x *pdk.Exchange, types *typeSystem, operations []*Operation) (_ float64, err error) {
	if types == nil {
		types, err = guessTypes(x)
		if err != nil {
			return 0, err
		}
	}
	p := pricer{x: x, types: types, plain: m.PlainCost}
	return p.batch(operations)
}

// priceByIntrospection waits for the service's first introspection. Later, only a query that has no price waits.
func (m *Meter) priceByIntrospection(x *pdk.Exchange, callerHash uint64, operations []*Operation) (float64, error) {
	s := m.schemaOf(x)
	types := s.types.Load()
	cost, err := m.price(x, types, operations)
	isFirst := types == nil && !s.failed.Load()

	needsSchema := isFirst || errors.Is(err, errUnknownField) || errors.Is(err, errUnknownDefault)
	if m.LogOnly || !needsSchema {
		m.refreshIfDue(x, s, callerHash)
		return cost, err
	}

	failure := m.refresh(context.Background(), x, s, types, callerHash)
	switch {
	case failure == nil:
		return m.price(x, s.types.Load(), operations)
	case types != nil && isDenial(failure):
		return 0, failure
	case errors.Is(err, errUnknownDefault) && !isRefusal(failure):
		return 0, fmt.Errorf("%w: %w", ErrIntrospection, failure)
	}
	return cost, err
}

func (m *Meter) schemaOf(x *pdk.Exchange) *cachedSchema {
	key := serviceKey{x.Service.ID, x.Service.Host, x.Service.Path, x.Service.Port}
	if s, ok := m.Schemas.Load(key); ok {
		return s.(*cachedSchema)
	}
	for other, s := range m.Schemas.Range {
		if time.Since(time.Unix(s.(*cachedSchema).due.Load(), 0)) > schemaIdleTime {
			m.Schemas.Delete(other)
		}
	}
	added := &cachedSchema{turn: make(chan struct{}, 1)}
	added.due.Store(time.Now().Unix())
	s, _ := m.Schemas.LoadOrStore(key, added)
	return s.(*cachedSchema)
}

// claimRefresh returns true to one request in each schemaTTL.
func (s *cachedSchema) claimRefresh() bool {
	due := s.due.Load()
	if time.Now().Unix() < due {
		return false
	}
	return s.due.CompareAndSwap(due, time.Now().Add(schemaTTL).Unix())
}

// refreshIfDue starts a refresh in the background. The old schema stays in use if it fails.
func (m *Meter) refreshIfDue(x *pdk.Exchange, s *cachedSchema, callerHash uint64) {
	if !s.claimRefresh() {
		return
	}
	old := s.types.Load()
	x.Host().InBackground(func(ctx context.Context, detached *pdk.Exchange) {
		_ = m.refresh(ctx, detached, s, old, callerHash) // it logs failures
	})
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

	types, err := introspect(ctx, x, &header, introspection)
	if err != nil && ctx.Err() == nil && !isDenial(err) { // older servers cannot deprecate arguments
		types, err = introspect(ctx, x, &header, strings.Replace(introspection, allArguments, "args", 1))
	}
	*last = attempt{hash, time.Now(), err}
	if err != nil {
		m.recordFailure(x, s, err)
		return err
	}

	if old != nil {
		types.inherit(old)
	}
	s.due.Store(time.Now().Add(schemaTTL).Unix())
	s.types.Store(types)
	s.failed.Store(false)
	return nil
}

// recordFailure schedules the next introspection, and logs the first failure in a row.
func (m *Meter) recordFailure(x *pdk.Exchange, s *cachedSchema, err error) {
	known := s.types.Load() != nil
	delay := refreshRetryDelay
	if !known && isRefusal(err) {
		delay = schemaTTL
	}
	s.due.Store(time.Now().Add(delay).Unix())
	repeated := s.failed.Swap(true)
	if !repeated && !errors.Is(err, context.Canceled) {
		m.Logger.Warn("cannot introspect a GraphQL service", "service", x.Service.ID, "has_schema", known, "error", err)
	}
}

func introspect(ctx context.Context, x *pdk.Exchange, header *pdk.Header, query string) (*typeSystem, error) {
	header.Set("Content-Type", JSONType)
	header.Set("Accept", JSONType)
	header.Set("Accept-Encoding", "identity")
	body, err := x.Host().PostToService(ctx, header, []byte(query), maxSchemaSize)
	if err != nil {
		return nil, err
	}
	if err := x.ReserveTemporary(payload.TreeCost(body, 0)); err != nil {
		return nil, err
	}
	return readTypes(body)
}
