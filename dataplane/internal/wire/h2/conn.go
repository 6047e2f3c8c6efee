package h2

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
	"github.com/sluice-gateway/sluice/shared/budget"
	"github.com/sluice-gateway/sluice/shared/connlimit"
)

// Options configures a Conn.
type Options struct {
	// Server selects the server role.
	Server bool
	// MaxStreams limits the peer's concurrent streams; 0 means 128.
	MaxStreams int
	// MaxHeaderBytes limits the size of a header list, as RFC 9113 counts it; 0 means 32 KiB. See
	// Stream.TooLarge.
	MaxHeaderBytes int
	// Connect advertises extended CONNECT (RFC 8441).
	Connect bool
	// WriteTimeout bounds one write to the connection; 0 means 60s.
	WriteTimeout time.Duration
	// OnStream is called for each stream that the peer opens, once its headers have arrived. It runs on
	// the read goroutine and must not block. Servers only.
	OnStream func(*Stream)
	// Budget is the memory budget that the connection's buffers are charged to, on behalf of Owner. Nil
	// means no limit.
	Budget *budget.Budget
	Owner  budget.Owner
	// Slot is the connection's entry in the node's connection limiter, which may refuse new streams or
	// evict the connection while it is idle. The owner of each stream must call Slot.End when the
	// stream ends. Nil means no limit. Servers only.
	Slot *connlimit.Slot
}

// Receive windows, in bytes. The connection window is effectively unlimited, so that unread bodies
// cannot block other streams; the stream windows provide the limit. A server starts with small windows,
// since clients may open many streams. It enlarges the windows of streams whose readers keep up, by at
// most maxWindowGrowth per connection.
const (
	connWindow      = 1 << 30
	clientWindow    = 256 << 10 // per stream, for responses
	serverWindow    = 64 << 10  // per stream, for requests
	maxStreamWindow = 512 << 10
	maxWindowGrowth = 4 << 20
	// connWindowUpdateThreshold is how many bytes are consumed before a connection WINDOW_UPDATE is
	// sent.
	connWindowUpdateThreshold = 512 << 10
)

// Conn is an HTTP/2 connection. It is safe for concurrent use.
type Conn struct {
	o  Options
	nc net.Conn

	// Owned by the read goroutine.
	in      []byte // read but not yet processed
	decoder *hpack.Decoder
	block   headerBlock
	woken   []*Stream
	opened  []*Stream

	mu            sync.Mutex
	gotSettings   bool   // the peer's first SETTINGS has arrived
	out           []byte // frames to write
	spare         []byte
	flushing      bool
	writeDeadline rawio.Deadline // owned by the goroutine that is flushing
	lastSent      time.Time      // owned by the goroutine that is flushing
	drained       sync.Cond      // signaled when out has been written
	encoder       *hpack.Encoder
	encodeField   func(name, value string, secret bool) // encodeFieldLocked, bound once to avoid allocations
	encoded       bytes.Buffer
	interned      map[hpack.HeaderField]hpack.HeaderField

	streams map[uint32]*Stream
	nextID  uint32 // ID of the next stream that we open
	// lastID is the highest peer stream ID that was processed.
	// seenID is the highest peer stream ID that was received. It can be higher than lastID, because
	// streams opened after FinalGoAway are ignored.
	lastID, seenID uint32
	// peerStreams counts the open streams that the peer initiated. running counts the streams whose
	// owner has not called Close.
	peerStreams, running int
	reserved             int // streams reserved but not yet opened
	// sendWindow and recvWindow are the connection's flow-control windows.
	sendWindow, recvWindow int64
	// resets is a ring buffer of the stream IDs that we reset most recently.
	resets     [64]uint32
	resetCount int
	// rapidResets counts the streams that were reset without a response since the last Sweep. It
	// includes both resets sent by the peer and resets caused by the peer's protocol errors.
	rapidResets int
	// unacked is the number of bytes consumed since the last connection WINDOW_UPDATE.
	unacked int64
	// windowGrowth is the total by which stream windows exceed their initial size.
	windowGrowth int64
	peer         peerSettings
	charges      memoryCharges

	started         time.Time
	idleSince       time.Time // zero while there are streams
	partialSince    time.Time // when the incomplete frame or header block began to arrive; zero if none
	lastReceived    time.Time
	retired         bool         // see Retire
	goingAway       bool         // we sent GOAWAY
	sentFinalGoAway bool         // we sent the GOAWAY with the real last stream ID
	peerGoAway      *GoAwayError // the peer's last GOAWAY, or nil
	peerLastID      uint32       // the last stream ID in that GOAWAY
	err             error        // why the connection ended
	done            chan struct{}
	settingsDone    chan struct{} // closed when gotSettings is set
}

type peerSettings struct {
	maxStreams int
	window     int64
	maxFrame   int
}

// New returns a Conn for nc. Call Serve to run it.
func New(nc net.Conn, o Options) *Conn {
	if o.MaxStreams == 0 {
		o.MaxStreams = 128
	}
	if o.MaxHeaderBytes == 0 {
		o.MaxHeaderBytes = 32 << 10
	}
	if o.WriteTimeout == 0 {
		o.WriteTimeout = time.Minute
	}

	now := time.Now()
	c := &Conn{
		o:            o,
		nc:           nc,
		streams:      map[uint32]*Stream{},
		nextID:       1,
		sendWindow:   defaultWindow,
		recvWindow:   connWindow,
		interned:     map[hpack.HeaderField]hpack.HeaderField{},
		peer:         peerSettings{maxStreams: defaultMaxStreams, window: defaultWindow, maxFrame: maxFrame},
		started:      now,
		idleSince:    now,
		lastReceived: now,
		done:         make(chan struct{}),
		settingsDone: make(chan struct{}),
	}

	c.drained.L = &c.mu
	c.encoder = hpack.NewEncoder(&c.encoded)
	c.encodeField = c.encodeFieldLocked
	c.decoder = hpack.NewDecoder(4096, c.block.addField)
	c.decoder.SetMaxStringLength(2 * maxHeaderBlockBytes)
	c.block.limit = o.MaxHeaderBytes

	if !o.Server {
		c.out = append(c.out, preface...)
	}
	c.appendSettings()
	o.Slot.OnEvict(func() { go c.evict() })
	return c
}

func (c *Conn) appendSettings() {
	list := [][2]uint32{{settingWindow, uint32(c.initialStreamWindow())}, {settingMaxHeaderList, uint32(c.o.MaxHeaderBytes)}}
	switch {
	case !c.o.Server:
		list = append(list, [2]uint32{settingPush, 0})
	default:
		list = append(list, [2]uint32{settingMaxStreams, uint32(c.o.MaxStreams)})
		if c.o.Connect {
			list = append(list, [2]uint32{settingConnect, 1})
		}
	}
	c.out = appendFrameHeader(c.out, settingSize*len(list), frameSettings, 0, 0)
	for _, s := range list {
		c.out = appendSetting(c.out, uint16(s[0]), s[1])
	}
	c.out = appendWindowUpdate(c.out, 0, c.recvWindow-defaultWindow)
}

// initialStreamWindow returns the initial receive window of a stream.
func (c *Conn) initialStreamWindow() int64 {
	if c.o.Server {
		return serverWindow
	}
	return clientWindow
}

// Serve runs the read loop until the connection ends. It returns the cause, or nil after a graceful
// close.
func (c *Conn) Serve() error {
	c.mu.Lock()
	c.flushLocked()
	c.mu.Unlock()

	err := c.readLoop()
	var connErr *ConnError
	if errors.As(err, &connErr) {
		c.mu.Lock()
		c.out = appendGoAway(c.out, c.lastID, connErr.Code, connErr.Reason)
		c.waitFlushedLocked()
		c.mu.Unlock()
	}

	c.shutdown(err)
	c.linger(connErr != nil, c.o.Server && errors.Is(err, ErrClosed))
	_ = c.nc.Close()

	c.mu.Lock()
	defer c.mu.Unlock()

	c.freeEmptyBuffersLocked()
	if errors.Is(c.err, ErrClosed) {
		return nil
	}
	return c.err
}

// linger delays the close so that the peer can read the GOAWAY, or the last response after a graceful
// shutdown. Closing a socket with unread data sends a TCP reset, which could discard them.
func (c *Conn) linger(protocolErr, graceful bool) {
	if half, ok := c.nc.(interface{ CloseWrite() error }); protocolErr && ok {
		if err := half.CloseWrite(); err == nil {
			c.discardInput()
		}
	}

	var rest rawio.Unacked
	deadline := time.Now().Add(c.o.WriteTimeout)
	for graceful && rest.Any(rawio.Underlying(c.nc)) && time.Now().Before(deadline) {
		graceful = c.discardInput()
	}
}

// discardInput reads and drops input for up to a second, and reports whether the connection is still
// open.
func (c *Conn) discardInput() bool {
	_ = c.nc.SetReadDeadline(time.Now().Add(time.Second))
	for range 64 {
		if _, err := c.nc.Read(c.in[:cap(c.in)]); err != nil {
			return errors.Is(err, os.ErrDeadlineExceeded)
		}
	}
	return true
}

// shutdown marks the connection as ended with err and wakes all waiters.
func (c *Conn) shutdown(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return
	}
	if err == nil {
		err = ErrClosed
	}
	c.err = err
	close(c.done)
	for _, s := range c.streams {
		s.failLocked(err)
	}
	c.drained.Broadcast()
}

// Close closes the connection immediately.
func (c *Conn) Close() {
	c.shutdown(ErrClosed)
	_ = c.nc.Close()
}

// Done returns a channel that is closed when the connection has ended.
func (c *Conn) Done() <-chan struct{} { return c.done }

// SettingsReceived returns a channel that is closed when the peer's first SETTINGS frame has arrived.
func (c *Conn) SettingsReceived() <-chan struct{} { return c.settingsDone }

// State is a snapshot of a connection's state.
type State struct {
	// Streams counts the open streams. Running counts the streams whose owner has not called Close.
	Streams, Running int
	// SettingsReceived is true once the peer's first SETTINGS frame has arrived.
	SettingsReceived bool
}

// State returns the current state.
func (c *Conn) State() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return State{len(c.streams), c.running, c.gotSettings}
}

// ReceivedAfter reports whether anything has arrived after t.
func (c *Conn) ReceivedAfter(t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastReceived.After(t)
}

// Limits are the inactivity timeouts that Sweep enforces; 0 disables one.
type Limits struct {
	// Idle limits how long the connection may have no streams.
	// Partial limits how long a frame or header block may remain incomplete.
	// Start limits the wait for the peer's first SETTINGS frame.
	Idle, Partial, Start time.Duration
}

// idleBufferTTL is how long a connection that sends nothing keeps its write buffers.
const idleBufferTTL = time.Second

// Sweep enforces the limits and frees idle buffers. The connection's owner must call it periodically.
func (c *Conn) Sweep(now time.Time, l Limits) {
	expired := func(since time.Time, limit time.Duration) bool {
		return limit > 0 && !since.IsZero() && now.Sub(since) > limit
	}

	c.mu.Lock()
	c.rapidResets = 0
	c.freeEmptyBuffersLocked()

	if !c.flushing && len(c.out) == 0 && expired(c.lastSent, idleBufferTTL) {
		c.out = nil // free the write buffers, which may be large
		c.spare = nil
	}

	switch {
	case c.err != nil:
	case !c.gotSettings && expired(c.started, l.Start), expired(c.partialSince, l.Partial):
		c.mu.Unlock()
		c.shutdown(ErrTimeout)
		_ = c.nc.Close()
		return
	case expired(c.idleSince, l.Idle):
		c.goAwayLocked()
	}
	c.mu.Unlock()
}

// GoAway starts a graceful shutdown: open streams finish, and then the connection ends. A server with
// open streams still accepts new ones until FinalGoAway, since the peer may not have seen the GOAWAY
// yet.
func (c *Conn) GoAway() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.goingAway {
		return
	}
	c.goAwayLocked()
}

func (c *Conn) goAwayLocked() {
	c.goingAway = true
	if len(c.streams) == 0 || !c.o.Server {
		c.finalGoAwayLocked()
		return
	}
	c.out = appendGoAway(c.out, maxID, NoError, "")
	c.flushAsyncLocked()
}

// FinalGoAway sends a second GOAWAY with the real last stream ID. Call it some time after GoAway.
func (c *Conn) FinalGoAway() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil && c.goingAway && !c.sentFinalGoAway {
		c.finalGoAwayLocked()
	}
}

func (c *Conn) finalGoAwayLocked() {
	if c.sentFinalGoAway {
		return
	}
	c.sentFinalGoAway = true
	c.out = appendGoAway(c.out, c.lastID, NoError, "")
	c.flushAsyncLocked()
}

// closeIfDrainedLocked ends a connection that is shutting down and has no streams left.
func (c *Conn) closeIfDrainedLocked() {
	serverGoingAway := !c.o.Server && c.peerGoAway != nil
	shuttingDown := c.sentFinalGoAway || serverGoingAway
	if !shuttingDown || len(c.streams) > 0 || c.err != nil {
		return
	}
	if c.flushing || len(c.out) > 0 {
		return // flushLocked checks again when it is done
	}
	c.err = ErrClosed
	close(c.done)
	c.drained.Broadcast()
	half, ok := c.nc.(interface{ CloseWrite() error })
	if !ok || !c.o.Server {
		_ = c.nc.SetReadDeadline(time.Unix(1, 0))
		return
	}
	_ = c.nc.SetReadDeadline(time.Now().Add(time.Second)) // wait for the peer to close its side
	go func() { _ = half.CloseWrite() }()                 // with TLS this writes an alert, which may block
}

// removeStreamLocked removes a stream from the connection.
func (c *Conn) removeStreamLocked(s *Stream) {
	if _, ok := c.streams[s.id]; !ok {
		return
	}
	delete(c.streams, s.id)
	c.windowGrowth -= s.windowSize - c.initialStreamWindow()
	if !c.isLocalID(s.id) {
		c.peerStreams--
	}
	if len(c.streams) == 0 {
		c.idleSince = clock.Now()
		c.goAwayIfRetiredLocked()
		c.closeIfDrainedLocked()
	}
}

// isLocalID reports whether id belongs to a stream that this side initiates.
func (c *Conn) isLocalID(id uint32) bool { return (id%2 == 1) != c.o.Server }

// wakeAll wakes the readers of the streams that received frames, and dispatches new streams. It runs
// once per batch of frames.
func (c *Conn) wakeAll() {
	for _, s := range c.woken {
		s.queued = false
		s.signalRead()
	}
	c.woken = c.woken[:0]
	for _, s := range c.opened {
		c.o.OnStream(s)
	}
	clear(c.opened)
	c.opened = c.opened[:0]
}

func (c *Conn) queueWakeup(s *Stream) {
	if !s.queued {
		s.queued = true
		c.woken = append(c.woken, s)
	}
}

// MaxRapidResetFactor times Options.MaxStreams is the number of streams that a client may reset between
// two sweeps. Legitimate clients also reset streams, on timeouts, but more than this is treated as a
// rapid reset attack (CVE-2023-44487).
const MaxRapidResetFactor = 16

const initialReadBuffer = 4 << 10

// readLoop reads and handles frames until the connection ends.
func (c *Conn) readLoop() error {
	c.in = make([]byte, 0, initialReadBuffer)
	wantPreface := c.o.Server
	for {
		if len(c.in) == cap(c.in) {
			c.in = slices.Grow(c.in, min(max(cap(c.in), initialReadBuffer), 32<<10))
		}

		n, err := c.nc.Read(c.in[len(c.in):cap(c.in)])
		c.in = c.in[:len(c.in)+n]
		if n > 0 {
			if err := c.handleFrames(&wantPreface); err != nil {
				return err
			}
		}

		if err != nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.err != nil {
				return c.err
			}
			if len(c.streams) == 0 {
				return ErrClosed // a read error is a clean close if no stream is open
			}
			if !c.o.Server && c.peerGoAway != nil && c.peerGoAway.Code != NoError {
				return c.peerGoAway
			}
			if errors.Is(err, io.EOF) {
				return io.ErrUnexpectedEOF // streams would mistake io.EOF for the end of their bodies
			}
			return err
		}
	}
}

// handleFrames handles all complete frames in the read buffer.
func (c *Conn) handleFrames(wantPreface *bool) error {
	b := c.in
	if *wantPreface {
		n := min(len(b), len(preface))
		if string(b[:n]) != preface[:n] {
			return protocolErrorf("no connection preface")
		}
		if n < len(preface) {
			return nil
		}
		b = b[n:]
		*wantPreface = false
	}

	c.mu.Lock()
	if c.err != nil { // discard input while waiting for the peer to close
		c.mu.Unlock()
		c.in = c.in[:0]
		return nil
	}

	c.lastReceived = clock.Now()
	var err error
	progressed := false
	for err == nil {
		f, n, connErr := parseFrame(b)
		if connErr != nil {
			err = connErr
			break
		}
		if n == 0 {
			break
		}
		b = b[n:]
		progressed = true
		if connErr := c.handleFrameLocked(&f); connErr != nil {
			err = connErr
		}
	}

	switch {
	case len(b) == 0 && !c.block.open:
		c.partialSince = time.Time{}
	case c.partialSince.IsZero(),
		progressed && !c.block.open: // restart the timer after each complete frame, since every read of a continuous body may end mid-frame
		c.partialSince = c.lastReceived
	}

	if len(c.out) > 4*maxPendingBytes && err == nil {
		// The peer is not reading our replies to PING and similar frames.
		err = &ConnError{EnhanceYourCalm, "too many queued frames: peer is not reading"}
	}
	if c.o.Server && c.rapidResets > MaxRapidResetFactor*c.o.MaxStreams && err == nil {
		err = &ConnError{EnhanceYourCalm, "too many rapid stream resets"}
	}

	c.flushAsyncLocked()
	c.mu.Unlock()
	c.in = c.in[:copy(c.in[:cap(c.in)], b)]
	c.wakeAll()
	return err
}
