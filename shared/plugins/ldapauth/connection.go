package ldapauth

import (
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// maxBindResponse bounds the response to a bind or StartTLS request, in bytes.
const maxBindResponse = 64 << 10

var errTooLong = errors.New("the LDAP response is too large")

// connection is an LDAP connection, used by one request at a time.
type connection struct {
	ldap *ldap.Conn
	// raw is the underlying connection. Its deadline interrupts any pending LDAP operation.
	raw        net.Conn
	readBudget atomic.Int64 // bytes that may still be read for the current operation
	idleTimer  *time.Timer  // closes the connection after the keepalive timeout; nil if there is none
}

// bind returns nil if the server accepts the password.
func (c *connection) bind(name, password string, deadline time.Time) error {
	_ = c.raw.SetDeadline(deadline)
	c.readBudget.Store(maxBindResponse)
	return c.ldap.Bind(name, password)
}

// maxSearchResponse bounds the response to a search, in bytes: a user may be in thousands of groups.
const maxSearchResponse = 1 << 20

// search runs within the deadline of the preceding bind.
func (c *connection) search(request *ldap.SearchRequest) (*ldap.SearchResult, error) {
	c.readBudget.Store(maxSearchResponse)
	return c.ldap.Search(request)
}

// acquire stops the idle timer and reports whether the connection is still usable.
func (c *connection) acquire() bool {
	if c.idleTimer != nil {
		if stopped := c.idleTimer.Stop(); !stopped {
			return false
		}
	}
	return !c.ldap.IsClosing()
}

// close closes the underlying connection first, because ldap.Conn.Close waits for pending writes.
func (c *connection) close() {
	_ = c.raw.Close()
	_ = c.ldap.Close()
}

// limitedConn limits the size of responses; the LDAP library alone would accept up to 2 GB.
type limitedConn struct {
	net.Conn
	c *connection
}

func (m *limitedConn) Read(p []byte) (int, error) {
	n, err := m.Conn.Read(p)
	if m.c.readBudget.Add(-int64(n)) < 0 {
		return 0, errTooLong
	}
	return n, err
}
