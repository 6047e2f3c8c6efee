package h2

import (
	"encoding/binary"
)

// handleFrameLocked handles one frame. An error ends the connection.
func (c *Conn) handleFrameLocked(f *frame) *ConnError {
	switch {
	case !c.gotSettings && (f.kind != frameSettings || f.has(flagAck)):
		return protocolErrorf("the first frame is not SETTINGS")
	case c.block.open && (f.kind != frameContinuation || f.stream != c.block.stream):
		return protocolErrorf("header block interrupted by another frame")
	}

	switch f.kind {
	case frameData:
		return c.handleDataLocked(f)
	case frameHeaders:
		return c.handleHeadersLocked(f)
	case frameContinuation:
		return c.handleContinuationLocked(f)
	case framePriority:
		return c.handlePriorityLocked(f)
	case frameRSTStream:
		return c.handleRSTStreamLocked(f)
	case frameSettings:
		return c.handleSettingsLocked(f)
	case framePing:
		return c.handlePingLocked(f)
	case frameGoAway:
		return c.handleGoAwayLocked(f)
	case frameWindowUpdate:
		return c.handleWindowUpdateLocked(f)
	case framePushPromise:
		return protocolErrorf("unexpected PUSH_PROMISE")
	}
	return nil // unknown frame types are ignored
}

// isIdleStream reports whether the stream with this ID has never been opened.
func (c *Conn) isIdleStream(id uint32) bool {
	if c.isLocalID(id) {
		return id >= c.nextID
	}
	return id > c.seenID
}

// resetStreamLocked sends RST_STREAM for a stream error that the peer caused.
func (c *Conn) resetStreamLocked(id uint32, code ErrCode) {
	c.out = appendRSTStream(c.out, id, code)
	c.rememberReset(id)
	c.rapidResets++
	if s := c.streams[id]; s != nil {
		s.failLocked(&ResetError{code})
		c.removeStreamLocked(s)
	}
}

// markMalformedLocked handles a malformed message. A server that can still respond does so first, and
// resets the stream afterwards (RFC 9113, section 8.1.1).
func (c *Conn) markMalformedLocked(s *Stream) {
	if !c.o.Server || s.sendEnded {
		c.resetStreamLocked(s.id, ProtocolError)
		return
	}
	c.rapidResets++
	s.malformed = true
	s.recvEnded = true
	c.queueWakeup(s)
}

// rememberReset records a stream that we reset, since more of its frames may be in flight.
func (c *Conn) rememberReset(id uint32) {
	c.resets[c.resetCount%len(c.resets)] = id
	c.resetCount++
}

func (c *Conn) wasReset(id uint32) bool {
	for _, r := range c.resets {
		if r == id {
			return true
		}
	}
	return false
}

func (c *Conn) handleDataLocked(f *frame) *ConnError {
	size := len(f.payload)
	switch {
	case f.stream == 0:
		return protocolErrorf("DATA on stream 0")
	case c.isIdleStream(f.stream):
		return protocolErrorf("DATA on an idle stream")
	}
	c.recvWindow -= int64(size)
	if c.recvWindow < 0 {
		return &ConnError{FlowControlError, "connection flow-control window exceeded"}
	}

	p, err := f.unpad()
	if err != nil {
		return err
	}

	s := c.streams[f.stream]
	switch {
	case s == nil:
		c.refundConnWindowLocked(size)
		if !c.wasReset(f.stream) && (c.isLocalID(f.stream) || f.stream <= c.lastID) {
			c.out = appendRSTStream(c.out, f.stream, StreamClosed) // the stream was closed, or reset too long ago to remember
			c.rememberReset(f.stream)
		}
		return nil
	case s.malformed:
		c.refundConnWindowLocked(size)
		return nil
	case s.recvEnded:
		c.refundConnWindowLocked(size)
		c.resetStreamLocked(f.stream, StreamClosed)
		return nil
	case !c.o.Server && !s.gotHeaders:
		c.refundConnWindowLocked(size)
		c.resetStreamLocked(f.stream, ProtocolError)
		return nil
	}

	s.recvWindow -= int64(size)
	if s.recvWindow < 0 {
		c.refundConnWindowLocked(size)
		c.resetStreamLocked(f.stream, FlowControlError)
		return nil
	}
	if padding := size - len(p); padding > 0 {
		s.recordConsumedLocked(padding)
	}

	s.received += int64(len(p))
	if s.contentLength >= 0 && s.received > s.contentLength {
		c.refundConnWindowLocked(len(p))
		c.markMalformedLocked(s)
		return nil
	}

	switch {
	case len(p) == 0:
	case s.readClosed: // the data is unwanted: return its window to the connection
		c.refundConnWindowLocked(len(p))
		s.dropped = true
	default:
		s.bufferDataLocked(p)
	}
	if f.has(flagEndStream) {
		c.endRecvLocked(s)
	}
	return nil
}

// endRecvLocked handles END_STREAM from the peer.
func (c *Conn) endRecvLocked(s *Stream) {
	if s.contentLength >= 0 && s.received != s.contentLength {
		c.markMalformedLocked(s)
		return
	}
	s.recvEnded = true
	c.queueWakeup(s)
	s.removeIfDoneLocked()
}

func (c *Conn) handleHeadersLocked(f *frame) *ConnError {
	if f.stream == 0 || (c.o.Server && f.stream%2 == 0) {
		return protocolErrorf("unexpected HEADERS on stream %d", f.stream)
	}

	p, err := f.unpad()
	if err != nil {
		return err
	}

	b := &c.block
	b.reset()
	b.stream = f.stream
	b.endStream = f.has(flagEndStream)
	b.frames = 0

	if f.has(flagPriority) {
		if len(p) < prioritySize {
			return &ConnError{FrameSizeError, "HEADERS with truncated priority fields"}
		}
		b.selfDependent = binary.BigEndian.Uint32(p)&maxID == f.stream
		p = p[prioritySize:]
	}

	if f.has(flagEndHeaders) {
		return c.handleHeaderBlockLocked(p)
	}
	if !c.o.Slot.Grow() { // CONTINUATION means a large header block, which the connection limiter must allow
		return &ConnError{EnhanceYourCalm, "too many connections send large header blocks"}
	}

	b.open = true
	b.bytes = append(b.bytes[:0], p...)
	return nil
}

func (c *Conn) handleContinuationLocked(f *frame) *ConnError {
	b := &c.block
	if !b.open {
		return protocolErrorf("unexpected CONTINUATION")
	}

	b.frames++
	b.bytes = append(b.bytes, f.payload...)
	if len(b.bytes) > maxHeaderBlockBytes || b.frames > maxContinuations {
		return &ConnError{EnhanceYourCalm, "header block is too large"}
	}
	if !f.has(flagEndHeaders) {
		return nil
	}

	b.open = false
	c.o.Slot.Shrink()
	err := c.handleHeaderBlockLocked(b.bytes)
	if cap(b.bytes) > 2*maxFrame {
		b.bytes = nil
	}
	return err
}

// handleHeaderBlockLocked decodes and handles a complete header block.
func (c *Conn) handleHeaderBlockLocked(block []byte) *ConnError {
	b := &c.block
	if _, err := c.decoder.Write(block); err != nil {
		return &ConnError{CompressionError, err.Error()}
	}
	if err := c.decoder.Close(); err != nil {
		return &ConnError{CompressionError, err.Error()}
	}

	s := c.streams[b.stream]
	if s == nil {
		idle := c.isIdleStream(b.stream)
		switch {
		case idle && c.o.Server:
			return c.acceptRequestLocked()
		case idle:
			return protocolErrorf("HEADERS on an idle stream")
		case !c.o.Server || c.wasReset(b.stream) || b.stream > c.lastID:
			return nil
		}
		return &ConnError{StreamClosed, "HEADERS on a closed stream"}
	}

	switch {
	case s.malformed: // further frames are ignored
	case s.recvEnded:
		c.resetStreamLocked(b.stream, StreamClosed)
	case b.selfDependent:
		c.resetStreamLocked(b.stream, ProtocolError)
	case c.o.Server || s.gotHeaders:
		if !b.endStream || b.pseudo != 0 || b.malformed != "" || b.tooLarge {
			c.resetStreamLocked(b.stream, ProtocolError)
			return nil
		}
		s.trailer = b.fields
		c.endRecvLocked(s)
	default:
		c.acceptResponseLocked(s)
	}
	return nil
}

// acceptRequestLocked opens a stream for a client's request.
func (c *Conn) acceptRequestLocked() *ConnError {
	b := &c.block
	c.seenID = b.stream
	if c.sentFinalGoAway {
		return nil // the final GOAWAY told the client that this stream is not processed
	}

	c.lastID = b.stream
	switch {
	case b.selfDependent:
		c.resetStreamLocked(b.stream, ProtocolError)
		return nil
	case c.running >= 4*c.o.MaxStreams:
		return &ConnError{EnhanceYourCalm, "streams are opened and reset faster than they complete"}
	case c.peerStreams >= c.o.MaxStreams:
		c.resetStreamLocked(b.stream, RefusedStream)
		return nil
	}

	admitted := c.o.Slot.Begin()
	if !admitted {
		c.resetStreamLocked(b.stream, RefusedStream)
		c.rapidResets-- // a refusal caused by the node's request limit does not count against the client
		return nil
	}

	s := c.newStreamLocked(b.stream, b.endStream)
	c.peerStreams++
	c.running++
	s.headers = append(s.headers, b.fields)
	s.tooLarge = b.tooLarge
	s.contentLength = b.length

	reason := b.malformed
	if reason == "" && !b.tooLarge {
		reason = b.validateRequest()
	}
	bodyMissing := b.endStream && b.length > 0
	if reason != "" || bodyMissing {
		c.markMalformedLocked(s)
	}
	c.opened = append(c.opened, s)
	return nil
}

// acceptResponseLocked handles the headers of an interim or final response.
func (c *Conn) acceptResponseLocked(s *Stream) {
	b := &c.block
	if b.tooLarge {
		c.out = appendRSTStream(c.out, s.id, Cancel)
		c.rememberReset(s.id)
		s.failLocked(ErrTooLarge)
		c.removeStreamLocked(s)
		return
	}

	status, reason := b.validateResponse()
	if reason != "" || (status < 200 && b.endStream) {
		c.resetStreamLocked(s.id, ProtocolError)
		return
	}
	if status < 200 && len(s.headers) >= maxInterimResponses {
		c.resetStreamLocked(s.id, EnhanceYourCalm)
		return
	}

	s.headers = append(s.headers, b.fields)
	c.queueWakeup(s)
	if status < 200 {
		return
	}

	s.gotHeaders = true
	if !s.bodiless && status != 204 && status != 304 {
		s.contentLength = b.length
	}
	if b.endStream {
		c.endRecvLocked(s)
	}
}

// maxInterimResponses limits the number of queued, unread interim responses.
const maxInterimResponses = 16

func (c *Conn) handlePriorityLocked(f *frame) *ConnError {
	switch {
	case f.stream == 0:
		return protocolErrorf("PRIORITY on stream 0")
	case len(f.payload) != prioritySize:
		if c.isIdleStream(f.stream) {
			return &ConnError{FrameSizeError, "invalid PRIORITY length"}
		}
		c.resetStreamLocked(f.stream, FrameSizeError)
	case binary.BigEndian.Uint32(f.payload)&maxID == f.stream:
		if c.isIdleStream(f.stream) {
			return protocolErrorf("stream depends on itself")
		}
		c.resetStreamLocked(f.stream, ProtocolError)
	}
	return nil
}

func (c *Conn) handleRSTStreamLocked(f *frame) *ConnError {
	switch {
	case f.stream == 0 || c.isIdleStream(f.stream):
		return protocolErrorf("unexpected RST_STREAM on stream %d", f.stream)
	case len(f.payload) != 4:
		return &ConnError{FrameSizeError, "invalid RST_STREAM length"}
	}

	s := c.streams[f.stream]
	if s == nil {
		return nil
	}

	if !s.sentHeaders {
		c.rapidResets++
	}

	code := ErrCode(binary.BigEndian.Uint32(f.payload))
	if code == RefusedStream && !c.o.Server {
		s.failLocked(ErrUnsent)
	} else {
		s.failLocked(&ResetError{code})
	}
	c.removeStreamLocked(s)
	return nil
}

func (c *Conn) handleSettingsLocked(f *frame) *ConnError {
	switch {
	case f.stream != 0:
		return protocolErrorf("SETTINGS on a non-zero stream")
	case f.has(flagAck) && len(f.payload) != 0, len(f.payload)%settingSize != 0:
		return &ConnError{FrameSizeError, "invalid SETTINGS length"}
	case f.has(flagAck):
		return nil
	}

	window := c.peer.window
	for p := f.payload; len(p) > 0; p = p[settingSize:] {
		if err := c.applySettingLocked(binary.BigEndian.Uint16(p), binary.BigEndian.Uint32(p[2:])); err != nil {
			return err
		}
	}
	if more := c.peer.window - window; more != 0 {
		for _, s := range c.streams {
			s.sendWindow += more
			if s.sendWindow > maxWindow {
				return &ConnError{FlowControlError, "INITIAL_WINDOW_SIZE makes a window too large"}
			}
			s.signalWrite()
		}
	}

	if !c.gotSettings {
		c.gotSettings = true
		close(c.settingsDone)
	}
	c.out = appendFrameHeader(c.out, 0, frameSettings, flagAck, 0)
	if !c.o.Server && c.peer.maxStreams == 0 && !c.goingAway {
		c.goAwayLocked() // no request can be sent on this connection any more
	}
	return nil
}

func (c *Conn) applySettingLocked(id uint16, v uint32) *ConnError {
	switch id {
	case settingTableSize:
		c.encoder.SetMaxDynamicTableSize(v)
	case settingPush:
		if v > 1 || (v == 1 && !c.o.Server) {
			return protocolErrorf("ENABLE_PUSH is %d", v)
		}
	case settingMaxStreams:
		c.peer.maxStreams = int(min(v, maxWindow))
	case settingWindow:
		if v > maxWindow {
			return &ConnError{FlowControlError, "INITIAL_WINDOW_SIZE is too large"}
		}
		c.peer.window = int64(v)
	case settingMaxFrame:
		if v < maxFrame || v > 1<<24-1 {
			return protocolErrorf("MAX_FRAME_SIZE is %d", v)
		}
		c.peer.maxFrame = int(min(v, 4*maxFrame))
	case settingConnect:
		if v > 1 {
			return protocolErrorf("ENABLE_CONNECT_PROTOCOL is %d", v)
		}
	}

	return nil
}

func (c *Conn) handlePingLocked(f *frame) *ConnError {
	switch {
	case f.stream != 0:
		return protocolErrorf("PING on a non-zero stream")
	case len(f.payload) != pingSize:
		return &ConnError{FrameSizeError, "invalid PING length"}
	case !f.has(flagAck):
		c.out = append(appendFrameHeader(c.out, pingSize, framePing, flagAck, 0), f.payload...)
	}
	return nil
}

func (c *Conn) handleGoAwayLocked(f *frame) *ConnError {
	switch {
	case f.stream != 0:
		return protocolErrorf("GOAWAY on a non-zero stream")
	case len(f.payload) < 8:
		return &ConnError{FrameSizeError, "invalid GOAWAY length"}
	}
	reason := f.payload[8:]
	c.peerGoAway = &GoAwayError{Code: ErrCode(binary.BigEndian.Uint32(f.payload[4:])), Reason: string(reason[:min(len(reason), maxGoAwayReason)])}
	c.peerLastID = binary.BigEndian.Uint32(f.payload) & maxID
	for id, s := range c.streams {
		if c.isLocalID(id) && id > c.peerLastID {
			s.failLocked(ErrUnsent)
			c.removeStreamLocked(s)
		}
	}
	c.closeIfDrainedLocked() // the connection may have had no streams
	return nil
}

func (c *Conn) handleWindowUpdateLocked(f *frame) *ConnError {
	if len(f.payload) != windowUpdateSize {
		return &ConnError{FrameSizeError, "invalid WINDOW_UPDATE length"}
	}

	n := int64(binary.BigEndian.Uint32(f.payload) & maxID)
	switch {
	case f.stream == 0 && n == 0, f.stream != 0 && c.isIdleStream(f.stream):
		return protocolErrorf("invalid WINDOW_UPDATE on stream %d with increment %d", f.stream, n)
	case f.stream == 0:
		c.sendWindow += n
		if c.sendWindow > maxWindow {
			return &ConnError{FlowControlError, "connection flow-control window is too large"}
		}
		for _, s := range c.streams {
			s.signalWrite()
		}
		return nil
	case n == 0:
		c.resetStreamLocked(f.stream, ProtocolError)
		return nil
	}

	s := c.streams[f.stream]
	if s == nil {
		return nil
	}
	s.sendWindow += n
	if s.sendWindow > maxWindow {
		c.resetStreamLocked(f.stream, FlowControlError)
		return nil
	}
	s.signalWrite()
	return nil
}
