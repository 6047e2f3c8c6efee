package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// connPool sends requests over open connections in turn. wrk cannot connect ahead of a run, and
// with thousands of connections a short run would measure little else.
type connPool chan *pooledConn

type pooledConn struct {
	net.Conn
	in      *bufio.Reader
	request []byte
}

// openPool opens the connections of a row. The caller closes the pool, also after an error.
func (s *stack) openPool(ctx context.Context, c testCase) (connPool, error) {
	pool := make(connPool, c.connections)
	conns, err := openIdle(ctx, s.clear[c.proxy], c.connections)
	for n, conn := range conns {
		_ = conn.SetDeadline(time.Now().Add(10 * time.Minute))
		pool <- &pooledConn{conn, bufio.NewReader(conn), []byte("GET /r0" + s.afterPrefix(c, n))}
	}
	return pool, err
}

func (p connPool) send(context.Context) error {
	conn := <-p
	defer func() { p <- conn }()
	if _, err := conn.Write(conn.request); err != nil {
		return err
	}
	response, err := http.ReadResponse(conn.in, nil)
	if err != nil {
		return err
	}
	if _, err = io.Copy(io.Discard, response.Body); response.StatusCode != http.StatusOK {
		err = fmt.Errorf("unexpected response %d", response.StatusCode)
	}
	return errors.Join(err, response.Body.Close())
}

func (p connPool) close() {
	for len(p) > 0 {
		_ = (<-p).Close()
	}
}
