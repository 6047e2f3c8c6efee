package sandbox

import (
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"sync"
)

// UpstreamIP is what all names resolve to. It is reserved for documentation, and never dialed.
var UpstreamIP = netip.MustParseAddr("192.0.2.1")

func (s *Sandbox) startStandIn() {
	s.pipes = &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	s.standIn = &http.Server{Handler: http.HandlerFunc(s.respond), Protocols: new(http.Protocols), ReadHeaderTimeout: requestTimeout}
	s.standIn.Protocols.SetHTTP1(true)
	s.standIn.Protocols.SetUnencryptedHTTP2(true)
	s.serving.Go(func() { _ = s.standIn.Serve(s.pipes) })
}

func (s *Sandbox) respond(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a body that the proxy cuts is reported as received
	header := r.Header.Clone()
	header.Set("Host", r.Host)
	s.mu.Lock()
	s.received = &Message{Method: r.Method, Target: r.RequestURI, Header: header, Body: string(body)}
	reply := s.reply
	s.mu.Unlock()
	maps.Copy(w.Header(), reply.Header)
	w.WriteHeader(reply.Status)
	_, _ = io.WriteString(w, reply.Body)
}

// DialUpstream connects to the stand-in, whatever the address. It speaks HTTP/1.1 and HTTP/2 without TLS.
func (s *Sandbox) DialUpstream(ctx context.Context, _, _ string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case s.pipes.conns <- server:
		return client, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// pipeListener is a net.Listener for in-memory connections.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: UpstreamIP.AsSlice()} }

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}
