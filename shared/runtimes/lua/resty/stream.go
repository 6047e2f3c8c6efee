package resty

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/base/pemdata"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
)

const (
	// maxChunk bounds a datagram and what receiveany returns, in bytes.
	maxChunk = 64 << 10
	// maxFragmentDepth bounds the nesting of the Lua tables that are passed to socket:send.
	maxFragmentDepth = 32
)

func tcpMethods() socketMethods {
	return socketMethods{
		"connect": func(s *socket, l *glua.LState) int { return s.connect(l, "tcp") },
		"close":   closeSocket, "settimeout": setTimeout, "sslhandshake": sslHandshake, "setkeepalive": setKeepalive,
		"send": socketSend, "receive": socketReceive, "receiveany": receiveAny, "receiveuntil": receiveUntil,
		"settimeouts": setTimeouts, "setoption": setOption, "setclientcert": setClientCertificate,
		"getreusedtimes": func(s *socket, l *glua.LState) int {
			if s.conn == nil {
				return pushStatus(l, net.ErrClosed)
			}
			return lua.Return(l, glua.LNumber(s.conn.reused))
		},
		// The protocol codecs of resty.http and resty.redis.
		"_http_request": httpRequest, "_http_body": httpBody, "_redis": redisRoundTrip,
	}
}

func udpMethods() socketMethods {
	return socketMethods{
		"setpeername": func(s *socket, l *glua.LState) int { return s.connect(l, "udp") },
		"close":       closeSocket, "settimeout": setTimeout, "send": socketSend,
		"receive": func(s *socket, l *glua.LState) int {
			size := l.OptInt(2, maxChunk)
			return s.read(l, func(c *connection) ([]byte, error) { return readSome(c, size) })
		},
	}
}

// sslHandshake implements sslhandshake(session, server_name, verify, status_request). The HTTP clients
// also pass CAs, a client certificate and its key, all in PEM. Only false turns verification off.
func sslHandshake(s *socket, l *glua.LState) int {
	verify := l.Get(4) != glua.LFalse || s.library.options.AlwaysVerify
	roots := s.library.options.Roots
	if cas := l.ToString(6); cas != "" {
		roots = x509.NewCertPool()
		roots.AppendCertsFromPEM(pemdata.Bytes(cas))
	}

	config := tlsclient.ByField("ssl_verify", verify).Config(cmp.Or(l.ToString(3), s.host), roots)
	config.Certificates = s.certificates
	if certificate := l.ToString(7); certificate != "" {
		pair, err := tls.X509KeyPair(pemdata.Bytes(certificate), pemdata.Bytes(bytesArg(l, 8)))
		if err != nil {
			return pushStatus(l, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}

	if s.conn == nil {
		return pushStatus(l, net.ErrClosed)
	}
	if _, done := s.conn.Conn.(*tls.Conn); done {
		if verify && !s.conn.verified {
			s.close()
			return pushError(l, "the pooled connection was made without certificate verification")
		}
		return lua.Return(l, glua.LTrue)
	}

	c := s.conn
	client := tls.Client(s.conn.Conn, config)
	deadline := time.Now().Add(s.connectTimeout)
	if err := s.runBlockingIO(l, reading|writing, func(*connection) error {
		return errors.Join(client.SetDeadline(deadline), client.Handshake())
	}); err != nil {
		return pushStatus(l, err)
	}
	c.Conn = client
	c.verified = verify
	return lua.Return(l, glua.LTrue)
}

func socketSend(s *socket, l *glua.LState) int {
	data := appendFlattened(l, nil, l.CheckAny(2), 0)
	if err := s.runBlockingIO(l, writing, func(c *connection) error { _, err := c.Write(data); return err }); err != nil {
		return pushStatus(l, err)
	}
	return lua.Return(l, glua.LNumber(len(data)))
}

// appendFlattened appends v to b as text. If v is an array, it appends the elements recursively.
func appendFlattened(l *glua.LState, b []byte, v glua.LValue, depth int) []byte {
	lua.RunOf(l).Work(l, 1)
	if depth > maxFragmentDepth || len(b) > maxRead {
		l.RaiseError("the data to send is too large or nested too deep")
	}

	t, ok := v.(*glua.LTable)
	if !ok {
		topLevelNilOrBool := depth == 0 && (v == glua.LNil || v.Type() == glua.LTBool)
		if !glua.LVCanConvToString(v) && !topLevelNilOrBool {
			l.RaiseError("bad data type %s found", v.Type())
		}
		return append(b, lua.ToString(l, v)...)
	}

	t.ForEach(func(key, _ glua.LValue) {
		if key.Type() != glua.LTNumber {
			l.RaiseError("non-array table found")
		}
	})

	for i := range t.Len() {
		b = appendFlattened(l, b, t.RawGetInt(i+1), depth+1)
	}
	return b
}

// read runs a read operation and pushes the data, or nil, the error and the partial data.
func (s *socket) read(l *glua.LState, operation func(c *connection) ([]byte, error)) int {
	if s.conn == nil {
		return pushStatus(l, net.ErrClosed)
	}
	if s.busy&reading != 0 {
		return pushError(l, "socket busy reading")
	}
	var data []byte
	if err := s.runBlockingIO(l, reading, func(c *connection) (err error) { data, err = operation(c); return err }); err != nil {
		return pushStatus(l, err) + lua.Return(l, glua.LString(data))
	}
	return lua.Return(l, glua.LString(data))
}

func socketReceive(s *socket, l *glua.LState) int {
	pattern := cmp.Or(l.ToString(2), "*l")
	if n, ok := l.Get(2).(glua.LNumber); ok {
		pattern = strconv.Itoa(int(n))
	}

	size, err := strconv.ParseUint(pattern, 10, 31)
	line := strings.HasPrefix(pattern, "*l")
	all := strings.HasPrefix(pattern, "*a")
	if err != nil && !line && !all {
		l.ArgError(2, "bad pattern argument: "+pattern)
	}

	return s.read(l, func(c *connection) ([]byte, error) {
		switch {
		case all:
			return io.ReadAll(c.reader)
		case line:
			data, err := c.reader.ReadBytes('\n')
			return slices.DeleteFunc(data, func(c byte) bool { return c == '\r' || c == '\n' }), err
		}
		var data bytes.Buffer
		_, err := io.CopyN(&data, c.reader, int64(size))
		return data.Bytes(), err
	})
}

func receiveAny(s *socket, l *glua.LState) int {
	size := l.CheckInt(2)
	if size <= 0 {
		l.ArgError(2, "bad max argument")
	}
	return s.read(l, func(c *connection) ([]byte, error) { return readSome(c.reader, size) })
}

func readSome(r io.Reader, size int) ([]byte, error) {
	data := make([]byte, min(max(size, 1), maxChunk))
	n, err := r.Read(data)
	return data[:n], err
}

// receiveUntil returns an iterator over the data between delimiters. Called with a size, the iterator
// returns chunks, and then nil at the delimiter.
func receiveUntil(s *socket, l *glua.LState) int {
	delimiter := bytesArg(l, 2)
	if len(delimiter) == 0 {
		return pushError(l, "pattern is empty")
	}

	options := l.OptTable(3, nil)
	inclusive := options != nil && glua.LVAsBool(options.RawGetString("inclusive"))
	found := false
	return lua.Return(l, l.NewFunction(func(l *glua.LState) int {
		size := l.OptInt(1, 0)
		if found {
			found = false
			return lua.Return(l, glua.LNil)
		}

		return s.read(l, func(c *connection) (data []byte, _ error) {
			for size <= 0 || len(data) < size {
				next, err := c.reader.Peek(len(delimiter))
				if err != nil || bytes.Equal(next, delimiter) {
					found = err == nil && size > 0
					if inclusive || err != nil {
						data = append(data, next...)
					}
					_, _ = c.reader.Discard(len(next)) // cannot fail: the bytes are buffered
					return data, err
				}
				data = append(data, next[0])
				_, _ = c.reader.Discard(1) // cannot fail: the byte is buffered
			}
			return data, nil
		})
	}))
}
