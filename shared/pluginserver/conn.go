package pluginserver

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/tinylib/msgp/msgp"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// maxMessage bounds what a server may send at once: a body of ops.MaxBody with what is around it.
const maxMessage = 20 << 20

// protocol is how to speak with a server.
type protocol interface {
	// start makes an instance of a config, which is JSON.
	start(c *conn, plugin string, config []byte) (id int64, err error)
	// close ends an instance.
	close(c *conn, id int64) error
	// event runs a phase. ask answers the plugin's calls meanwhile. rest is what is left to
	// say when the answer to the client is known; nil when nothing is. After an
	// errForgotten it may be tried again.
	event(c *conn, id int64, phase string, ask asker) (rest func() error, err error)
}

// asker calls a function for the plugin, see ops.Caller.
type asker func(function string, args []any) (results []any, ended bool, err error)

// conn is a connection to a server. One conversation at a time uses it.
type conn struct {
	net.Conn
	r        *bufio.Reader
	packed   *msgp.Reader
	out      []byte
	sequence int64
	epoch    int64 // see life

	// What follows is of one conversation: whose client ends it, until when the server may go
	// on, how much it has sent, and whether it has a place, see life.
	watch  *watch
	until  time.Time
	limit  time.Duration
	taken  int
	placed bool
}

// eventTime bounds the time that a server takes in one conversation, however often it calls. What we
// take ourselves does not count. Tests make it shorter.
var eventTime = 5 * time.Minute

// maxTaken bounds what a server may send in one: all that a plugin sets is held until the request is
// over.
const maxTaken = 4 * maxMessage

var (
	errTooLong = errors.New("the plugin timed out")
	errTooMuch = fmt.Errorf("the plugin has sent more than %d bytes for one phase", maxTaken)
)

// begin begins a conversation, which may take so long.
func (c *conn) begin(w *watch, atMost time.Duration) {
	c.watch, c.until, c.limit, c.taken = w, time.Now().Add(atMost), atMost, 0
}

// await waits until the server says something, before anything of it is read: when the client goes
// meanwhile, it is an ErrClientGone, and the conversation can go on without it.
func (c *conn) await(peek func(n int) ([]byte, error)) error {
	if c.watch == nil {
		return nil
	}
	if !c.watch.waits(c) {
		return pdk.ErrClientGone
	}
	_, err := peek(1)
	if !c.watch.waits(nil) {
		return pdk.ErrClientGone
	}
	return err
}

// take counts what the server sends.
func (c *conn) take(n int) error {
	if c.taken += n; c.taken > maxTaken {
		return errTooMuch
	}
	return nil
}

func newConn(socket net.Conn, epoch int64) *conn { return &conn{Conn: socket, epoch: epoch} }

// send writes what is in c.out, and gives the server its time to answer.
func (c *conn) send() error {
	if err := c.patience(); err != nil {
		return err
	}
	_, err := c.Write(c.out)
	if cap(c.out) > 1<<20 {
		c.out = nil
	}
	return err //nolint:wrapcheck // as above
}

// patience gives the server its time for the next answer, unless the conversation has gone on for too
// long. That is only looked at between answers, when the plugin can be told.
func (c *conn) patience() error {
	now := time.Now()
	if !now.Before(c.until) {
		return fmt.Errorf("%w after %v", errTooLong, c.limit)
	}
	return c.SetDeadline(now.Add(answerTime)) //nolint:wrapcheck // it names the connection
}

// hungUp tells whether an error means that the other side has closed the connection. Servers in Go
// do that when they do not know an instance.
func hungUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
