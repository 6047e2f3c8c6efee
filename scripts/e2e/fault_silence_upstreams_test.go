package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"time"

	"github.com/coder/websocket"
	testgrpc "google.golang.org/grpc/interop/grpc_testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

func (r *silenceRow) httpUpstream() silenceProbe {
	r.startPlanes()
	r.proxyTo(viaSilentName(newEcho(r.t, "up").URL))
	return r.get
}

func (r *silenceRow) httpsUpstream() silenceProbe {
	server := httptest.NewTLSServer(&echo{})
	r.t.Cleanup(server.Close)
	r.startPlanes()
	r.proxyTo(viaSilentName(server.URL))
	r.write("PATCH", "/services/main", object{"tls_verify": false}, 200)
	return r.get
}

// grpcUpstreamKind makes unary calls with a deadline.
func grpcUpstreamKind(deadline time.Duration) func(*silenceRow) silenceProbe {
	return func(r *silenceRow) silenceProbe {
		r.startPlanes()
		service := r.cluster.grpcClient(r.t, r.node, viaSilentName(startInteropServer(r.t)))
		r.write("PATCH", "/services/grpc", r.shorten(object{}, "connect_timeout", "write_timeout"), 200)
		return func(string) error {
			ctx, cancel := context.WithTimeout(r.t.Context(), deadline)
			defer cancel()
			_, err := service.EmptyCall(ctx, &testgrpc.Empty{})
			return err
		}
	}
}

func (r *silenceRow) webSocketUpstream() silenceProbe {
	r.startPlanes()
	r.proxyTo(viaSilentName(startWebSocketEcho(r.t)))
	r.readForAnHour()
	return r.echoProbe(func() (net.Conn, error) {
		conn, _, err := websocket.Dial(r.t.Context(), r.node.base, nil)
		if err != nil {
			return nil, err
		}
		return websocket.NetConn(r.t.Context(), conn, websocket.MessageText), nil
	})
}

func (r *silenceRow) tcpUpstream() silenceProbe {
	listener := r.streamTo("tcp", viaSilentName(serveEachConn(r.t, echoBytes)))
	return r.echoProbe(func() (net.Conn, error) { return net.Dial("tcp", listener) })
}

// echoProbe keeps one connection to an echo server, and reconnects when Sluice has closed it.
func (r *silenceRow) echoProbe(connect func() (net.Conn, error)) silenceProbe {
	var conn net.Conn
	return func(token string) error {
		if conn == nil {
			opened, err := connect()
			if err != nil {
				return err
			}
			r.t.Cleanup(func() { _ = opened.Close() })
			conn = opened
		}
		err := exchangeToken(conn, token, silenceLimit)
		if err != nil {
			conn = nil
		}
		return err
	}
}

// exchangeToken sends a token and expects its echo.
func exchangeToken(conn net.Conn, token string, timeout time.Duration) error {
	_ = conn.SetDeadline(time.Now().Add(timeout))
	if _, err := io.WriteString(conn, token); err != nil {
		return err
	}
	echoed := make([]byte, len(token))
	if _, err := io.ReadFull(conn, echoed); err != nil {
		return err
	}
	return checkContains(string(echoed), token)
}

// streamTo starts both planes with a TCP or UDP route to an address, and returns the node's listener.
func (r *silenceRow) streamTo(protocol, address string) string {
	listener := process.FreeAddress()
	r.startPlanes("--stream_listen", listener+", "+listener+" udp")
	r.addService("main", protocol+"://"+address)
	r.readForAnHour()
	r.create("/services/main/routes", form("protocols[]", protocol, "destinations[1].port", port(listener)))
	return listener
}

func (r *silenceRow) connect(network, address string) net.Conn {
	conn, err := net.Dial(network, address)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (r *silenceRow) udpUpstream() silenceProbe {
	receiver := &logReceiver{t: r.t}
	return r.datagramProbe(r.streamTo("udp", viaSilentName(receiver.listenUDP())), receiver)
}

// datagramProbe sends all tokens from one port, so that they belong to one session.
func (r *silenceRow) datagramProbe(listener string, receiver *logReceiver) silenceProbe {
	conn := r.connect("udp", listener)
	return func(token string) error {
		if _, err := io.WriteString(conn, token); err != nil {
			return err
		}
		return receiver.check(token)
	}
}

func (r *silenceRow) mirror() silenceProbe {
	receiver := &logReceiver{t: r.t}
	r.startPlanes()
	r.proxyTo(newEcho(r.t, "up").URL)
	r.addService("shadow", "http://"+viaSilentName(receiver.listenHTTP()))
	r.create("/routes/main/mirrors", form("service.name", "shadow"))
	return r.logProbe(receiver)
}

func (r *silenceRow) healthProbe() silenceProbe {
	target := newEcho(r.t, "target")
	r.startPlanes()
	r.create("/upstreams", `{"name":"pool","healthchecks":{"active":{
		"healthy":{"interval":1,"successes":1},"unhealthy":{"interval":1,"tcp_failures":1,"timeouts":1}}}}`)
	r.create("/upstreams/pool/targets", form("target", viaSilentName(target.address())))
	r.proxyTo("http://pool")
	wanted := map[string]int64{}
	return func(token string) error {
		if wanted[token] == 0 {
			wanted[token] = target.calls.Load() + 2 // one may have been under way
		}
		if target.calls.Load() < wanted[token] {
			return errors.New("the target gets no probes")
		}
		return r.checkHealth("HEALTHY")
	}
}

// checkHealth compares the health of the target of the upstream "pool".
func (r *silenceRow) checkHealth(want string) error {
	health, _, err := r.cluster.targetHealth("pool")
	if err == nil && health != want {
		return fmt.Errorf("the target is %s, want %s", health, want)
	}
	return err
}

func echoBytes(conn net.Conn) { _, _ = io.Copy(conn, conn) }
