package http1

import (
	"bytes"
	"errors"
	"net"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Informational implements proxy.Responder. HTTP/1.0 does not know interim responses.
func (c *conn) Informational(status int, header *pdk.Header) error {
	if c.req.Proto < 11 || status == 101 {
		return nil
	}
	b := message.AppendStatusLine(c.blank(), status, "")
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
	errInside = errors.New("not an upgrade request")
	errLeft   = errors.New("client disconnected")
	errUnread = errors.New("request body was not fully read")
)

// Hijack implements proxy.Responder.
func (c *conn) Hijack(x *pdk.Exchange) (net.Conn, []byte, error) {
	if c.inside {
		return nil, nil, errInside
	}
	following := c.buf[c.r:c.w]
	if c.req.Length != 0 {
		if !c.body.Done() {
			return nil, nil, errUnread
		}
		following = c.body.Following()
	}
	if !c.Watch(nil) { // a tunnel sees its client itself
		return nil, nil, errLeft
	}
	r := &x.Response
	split(&r.Header)
	b := message.AppendStatusLine(c.blank(), r.Status, "")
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
	c.taken = true
	_ = c.nc.SetDeadline(time.Time{})
	return c.nc, bytes.Clone(following), nil
}
