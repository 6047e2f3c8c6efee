package mirror

import (
	"errors"
	"io"
	"net/netip"
	"strings"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/background"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/base/budget"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// requestCopy is a copy of an upstream request, for its mirrors. It shares no memory with the exchange,
// which may end first, and is immutable once it has been sent.
type requestCopy struct {
	pool     *Pool
	plan     *plan.Plan
	services []*plan.Service

	route           *entity.Route
	consumer        *entity.Consumer
	client          netip.AddrPort
	id, workspace   string
	method, host    string
	openHost        string
	path, query     string
	base            string // the path of the request's service
	proto           int
	header, trailer pdk.Header
	body            []byte

	// settled is set once the copy has been sent or dropped.
	settled bool
	// users is a reference count: one for the request until the copy is settled, and one for each goroutine that sends it.
	// At zero, the memory that is charged to account is released.
	users   atomic.Int32
	account budget.Account
}

// copyRequest copies the upstream request for the given services. It never waits.
func (m *Pool) copyRequest(x *pdk.Exchange, from Origin, services []*plan.Service, withCredentials bool) {
	q := &x.Request
	up := &x.Upstream
	c := &requestCopy{pool: m, plan: from.Plan, services: services, route: x.Route, client: q.Client}
	c.users.Store(1)

	size := len(services)*background.RequestMemory + len(up.Path) + len(up.RawQuery)
	for _, f := range q.Header.Fields() {
		size += len(f.Name) + len(f.Value)
	}
	if q.ContentLength > maxMirrorBody {
		c.drop(droppedBodySize)
		return
	}
	if !c.reserve(size) {
		return
	}

	c.consumer = x.Consumer
	c.workspace = x.Workspace
	c.proto = q.Proto
	c.base = "/"
	if s := from.Route.Service; s != nil {
		c.base = s.Base
	}
	c.id = strings.Clone(x.ID)
	c.method = strings.Clone(up.Method)
	c.host = strings.Clone(up.HostHeader)
	c.openHost = strings.Clone(up.OpenHost)
	c.path = strings.Clone(up.Path)
	c.query = strings.Clone(up.RawQuery)
	cloneFields(&c.header, &q.Header)
	if q.Body != nil || q.Trailer.Len() > 0 {
		c.header.InheritEdits(&q.Header) // they decide which trailers pass
	}
	c.header.Set(relay.HopsHeader, from.Hops.ForMirror(from.Route))

	body := q.Buffered
	if !withCredentials {
		body = c.removeCredentials(x)
	}

	if body != nil || q.Body == nil {
		c.addBody(body, true, &q.Trailer)
		return
	}

	tee := &teeBody{source: q.Body, length: q.ContentLength, trailer: &q.Trailer, copy: c}
	q.Body = tee
	x.OnRelease(tee)
}

func cloneFields(to, from *pdk.Header) {
	for _, f := range from.Fields() {
		to.Add(strings.Clone(f.Name), strings.Clone(f.Value))
	}
}

// reserve charges n bytes to the node's memory budget, or drops the copy if more than half of the budget would then be in use.
// Mirrors thus never take memory that requests wait for.
func (c *requestCopy) reserve(n int) bool {
	b := c.pool.node.Memory
	if b == nil {
		return true
	}
	reserved := b.ReserveSpare(&c.account, budget.Owner{Route: "mirror " + c.route.ID}, int64(n))
	if !reserved {
		c.drop(droppedMemory)
	}
	return reserved
}

// addBody appends p to the body, and sends the copy if p is the last part.
//
// For example, a request has two mirrors, and its body of 100 KiB is read in parts of 40, 40 and 20 KiB:
//  1. The first part reserves 80 KiB, twice its size, because more will follow. The second part fits into that.
//  2. The last part reserves only the missing 20 KiB. The copy is then sent to both mirrors, and the last one to finish frees it.
//
// If the request ends before the last part is read, no mirror gets anything, and dropped_incomplete rises by 2.
func (c *requestCopy) addBody(p []byte, last bool, trailer *pdk.Header) {
	if c.settled {
		return
	}

	size := len(c.body) + len(p)
	if size > maxMirrorBody {
		c.drop(droppedBodySize)
		return
	}

	if size > cap(c.body) {
		if !last {
			size = min(2*size, maxMirrorBody)
		}
		if !c.reserve(size - cap(c.body)) {
			return
		}
		c.body = append(make([]byte, 0, size), c.body...)
	}

	c.body = append(c.body, p...)
	if last {
		cloneFields(&c.trailer, trailer)
		c.settled = true
		c.send()
		c.unref()
	}
}

// drop gives up a copy that has not been sent.
func (c *requestCopy) drop(why mirrorResult) {
	if !c.settled {
		c.settled = true
		c.pool.results[why].Add(uint64(len(c.services)))
		c.unref()
	}
}

// unref releases the copy's memory if the caller was its last user.
func (c *requestCopy) unref() {
	if c.users.Add(-1) > 0 {
		return
	}
	c.body = nil // a long request keeps referring to its copy
	c.header = pdk.Header{}
	if b := c.pool.node.Memory; b != nil {
		b.Release(&c.account, c.account.Held())
	}
}

// teeBody is a request body that adds what is read from it to a copy. It passes on the optional methods
// that the transport looks for.
type teeBody struct {
	source       pdk.Body
	length, read int64 // length is -1 if it is unknown
	trailer      *pdk.Header
	copy         *requestCopy
}

// Read implements pdk.Body.
func (t *teeBody) Read(p []byte) (int, error) {
	n, err := t.source.Read(p)
	t.read += int64(n)
	if ended := errors.Is(err, io.EOF); err == nil || ended {
		reachedLength := t.length > 0 && t.read == t.length
		t.copy.addBody(p[:n], ended || reachedLength, t.trailer)
	} else {
		t.copy.drop(droppedIncomplete)
	}
	return n, err
}

// Whole returns the rest of the body if all of it has been received.
func (t *teeBody) Whole() ([]byte, bool) {
	source, ok := t.source.(interface{ Whole() ([]byte, bool) })
	if !ok {
		return nil, false
	}
	p, ok := source.Whole()
	if ok {
		t.copy.addBody(p, true, t.trailer)
	}
	return p, ok
}

// Came reports whether the whole body has been received.
func (t *teeBody) Came() bool {
	source, ok := t.source.(interface{ Came() bool })
	return ok && source.Came()
}

// Ready reports whether Read would return without blocking.
func (t *teeBody) Ready() bool {
	source, ok := t.source.(interface{ Ready() bool })
	return ok && source.Ready()
}

// Close interrupts a blocked Read.
func (t *teeBody) Close() error {
	if source, ok := t.source.(io.Closer); ok {
		return source.Close()
	}
	return nil
}

// Release implements pdk.Releaser.
func (t *teeBody) Release() { t.copy.drop(droppedIncomplete) }
