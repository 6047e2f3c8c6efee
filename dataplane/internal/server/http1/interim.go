package http1

import (
	"bytes"
	"errors"
	"net"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Informational implements proxy.Responder. It sends nothing to HTTP/1.0 clients, which do not support
// 1xx responses.
func (c *conn) Informational(status int, header *pdk.Header) error {
	if c.req.Proto < 11 || status == 101 {
		return nil
	}
	b := message.AppendStatusLine(c.emptyWriteBuffer(), status, "")
	for _, f := range header.Fields() {
		if message.HopByHop(f.Name) || pdk.EqualFold(f.Name, "Content-Length") || pdk.EqualFold(f.Name, "Upgrade") || pdk.EqualFold(f.Name, "Trailer") {
			continue
		}
		b = append(b, f.Name...)
		b = append(b, ": "...)
		b = append(b, f.Value...)
		b = append(b, "\r\n"...)
	}
	c.out = append(b, "\r\n"...)
	err := c.write(c.out)
	c.out = c.out[:0]
	return err
}

var (
	errNotUpgrade         = errors.New("not an upgrade request")
	errClientDisconnected = errors.New("client disconnected")
	errBodyNotRead        = errors.New("request body was not fully read")
)

// Hijack implements proxy.Responder.
func (c *conn) Hijack(x *pdk.Exchange) (net.Conn, []byte, error) {
	if c.inRawRead {
		return nil, nil, errNotUpgrade
	}
	buffered := c.buf[c.r:c.w]
	if c.req.Length != 0 {
		if !c.body.Done() {
			return nil, nil, errBodyNotRead
		}
		buffered = c.body.Unread()
	}
	if !c.Watch(nil) { // the tunnel detects disconnects itself
		return nil, nil, errClientDisconnected
	}

	r := &x.Response
	sanitizeHeaders(&r.Header)
	b := message.AppendStatusLine(c.emptyWriteBuffer(), r.Status, "")
	for _, f := range r.Header.Fields() {
		if pdk.EqualFold(f.Name, "Connection") || pdk.EqualFold(f.Name, "Content-Length") || pdk.EqualFold(f.Name, "Transfer-Encoding") {
			continue
		}
		b = append(b, f.Name...)
		b = append(b, ": "...)
		b = append(b, f.Value...)
		b = append(b, "\r\n"...)
	}

	if !r.Header.Has("Date") {
		b = append(b, "Date: "...)
		b = append(b, message.Date(x.Start)...)
		b = append(b, "\r\n"...)
	}
	c.out = append(b, "Connection: upgrade\r\n\r\n"...)
	if err := c.flush(r, 0); err != nil {
		return nil, nil, err
	}

	c.hijacked = true
	_ = c.nc.SetDeadline(time.Time{})
	return c.nc, bytes.Clone(buffered), nil
}
