package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

func port(address string) string { return address[strings.LastIndex(address, ":")+1:] }

func splitHostPort(t *testing.T, address string) (host string, port int) {
	t.Helper()
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	if port, err = strconv.Atoi(text); err != nil {
		t.Fatal(err)
	}
	return host, port
}

func listenOnLoopback(t *testing.T) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// startTCPEcho starts a TCP server that greets each client, including its SNI over TLS, and then echoes
// its input.
func startTCPEcho(t *testing.T, secure *tls.Config) (address string) {
	t.Helper()
	l := listenOnLoopback(t)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = c.Close() }()
				name := ""
				if secure != nil {
					tc := tls.Server(c, secure)
					if tc.Handshake() != nil {
						return
					}
					c, name = tc, tc.ConnectionState().ServerName
				}
				_, _ = fmt.Fprintf(c, "hello %s\n", name)
				_, _ = io.Copy(c, c)
			}()
		}
	}()
	return l.Addr().String()
}

// lineConn is a line-oriented client connection.
type lineConn struct {
	net.Conn
	t *testing.T
	r *bufio.Reader
}

func dial(t *testing.T, address string, secure *tls.Config) (*lineConn, error) {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(waitTimeout))
	if secure != nil {
		tc := tls.Client(c, secure)
		if err := tc.Handshake(); err != nil {
			return nil, err
		}
		c = tc
	}
	return &lineConn{c, t, bufio.NewReader(c)}, nil
}

// readLine reads a line. It returns "" at the end of the stream.
func (c *lineConn) readLine() string {
	c.t.Helper()
	line, err := c.r.ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		c.t.Errorf("read: %v", err)
	}
	return strings.TrimSuffix(line, "\n")
}

func (c *lineConn) roundTrip(what string) string {
	c.t.Helper()
	if _, err := io.WriteString(c, what+"\n"); err != nil {
		c.t.Error(err)
	}
	return c.readLine()
}

// serveEachConn starts a TCP server whose connections are closed when the test ends.
func serveEachConn(t *testing.T, serve func(net.Conn)) (address string) {
	listener := listenOnLoopback(t)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { _ = conn.Close() })
			go serve(conn)
		}
	}()
	return listener.Addr().String()
}
