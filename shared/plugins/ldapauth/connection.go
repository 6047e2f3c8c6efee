package ldapauth

import (
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// mostAnswer bounds what a directory may say at a time, in bytes.
const mostAnswer = 64 << 10

var errTooLong = errors.New("the LDAP response is too large")

// connection is one to a directory, for one who asks at a time.
type connection struct {
	ldap *ldap.Conn
	// raw is the connection below: its deadline ends all that ldap waits for.
	raw  net.Conn
	left atomic.Int64 // that the directory may still say
	end  *time.Timer  // closes it when it is idle for too long; nil never does
}

// bind returns nil when the directory takes the password.
func (c *connection) bind(name, password string, end time.Time) error {
	_ = c.raw.SetDeadline(end)
	c.left.Store(mostAnswer)
	return c.ldap.Bind(name, password)
}

// maxSearchResponse bounds the response to a search, in bytes: a user may be in thousands of groups.
const maxSearchResponse = 1 << 20

// search runs within the deadline of the preceding bind.
func (c *connection) search(request *ldap.SearchRequest) (*ldap.SearchResult, error) {
	c.left.Store(maxSearchResponse)
	return c.ldap.Search(request)
}

// wake ends the wait of an idle connection and tells whether it is still there.
func (c *connection) wake() bool { return (c.end == nil || c.end.Stop()) && !c.ldap.IsClosing() }

// close ends the connection below first: ldap's own end waits for what is being written.
func (c *connection) close() {
	_ = c.raw.Close()
	_ = c.ldap.Close()
}

// metered is what ldap reads from: it would take answers of two gigabytes.
type metered struct {
	net.Conn
	c *connection
}

func (m *metered) Read(p []byte) (int, error) {
	n, err := m.Conn.Read(p)
	if m.c.left.Add(-int64(n)) < 0 {
		return 0, errTooLong
	}
	return n, err
}
