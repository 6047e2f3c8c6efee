package e2e

import (
	"bytes"
	"context"
	"crypto/sha1"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/net/http2"
)

// extendedConnect lets a WebSocket library speak RFC 8441: it sends the upgrade as a CONNECT over
// HTTP/2, and turns the response into the 101 that the library expects.
type extendedConnect struct{ http.RoundTripper }

func (e extendedConnect) RoundTrip(upgrade *http.Request) (*http.Response, error) {
	in, out := io.Pipe()
	req, err := http.NewRequestWithContext(context.WithoutCancel(upgrade.Context()), http.MethodConnect, upgrade.URL.String(), in)
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{":protocol": {"websocket"}, "Sec-Websocket-Version": {"13"}}
	resp, err := e.RoundTripper.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	accept := sha1.Sum([]byte(upgrade.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	resp.StatusCode = http.StatusSwitchingProtocols
	resp.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Sec-Websocket-Accept": {base64.StdEncoding.EncodeToString(accept[:])}}
	resp.Body = struct {
		io.Reader
		io.WriteCloser
	}{resp.Body, out}
	return resp, nil
}

// At shutdown, both peers of an idle WebSocket get close status 1001. A busy one continues until shortly before the
// grace period of 10 s ends. No message before the close frame is truncated. The test is not parallel, because its peers
// have only a second to finish their messages.
func TestShutdownClosesWebSockets(t *testing.T) {
	c := newCluster(t, 0)
	n := c.addNode()
	message := bytes.Repeat([]byte("0123456789"), 10_000)
	var flowing, ended sync.WaitGroup
	var stopped atomic.Pointer[time.Time]

	// peer runs one end of a WebSocket and checks the messages that it receives. If busy is true, it
	// also sends messages of two large fragments, with a pause between them.
	peer := func(name string, socket *websocket.Conn, busy bool) {
		defer ended.Done()
		defer func() { _ = socket.CloseNow() }()
		socket.SetReadLimit(-1)
		started := sync.OnceFunc(flowing.Done)
		defer started()
		if !busy {
			started()
		}

		go func() {
			for busy {
				w, err := socket.Writer(t.Context(), websocket.MessageBinary)
				if err != nil {
					return
				}
				_, first := w.Write(message[:33_333])
				time.Sleep(50 * time.Millisecond)
				if _, second := w.Write(message[33_333:]); errors.Join(first, second, w.Close()) != nil {
					return
				}
			}
		}()

		for {
			_, r, err := socket.Reader(t.Context())
			if err != nil {
				if websocket.CloseStatus(err) != websocket.StatusGoingAway {
					t.Errorf("%s: ended with %v", name, err)
				} else if lasted := time.Since(*stopped.Load()); busy && lasted < 7*time.Second {
					t.Errorf("%s: closed %v after the signal", name, lasted)
				}
				return
			}
			if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, message) {
				t.Errorf("%s: a message of %d bytes ended with %v", name, len(got), err)
				return
			}
			started()
		}
	}

	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") == "" {
			return
		}
		if socket, err := websocket.Accept(w, r, nil); err == nil {
			peer("upstream of "+r.URL.RawQuery, socket, r.URL.Path == "/busy")
		}
	}))
	defer up.Close()
	c.addService("ws", up.URL, "/ws")

	insecure := &tls.Config{InsecureSkipVerify: true}
	for version, client := range map[string]versionedClient{
		"HTTP/1.1":  {&http.Client{}, n.base},
		"HTTPS/1.1": {&http.Client{Transport: &http.Transport{TLSClientConfig: insecure}}, "https://" + n.tls},
		"HTTP/2":    {&http.Client{Transport: extendedConnect{&http2.Transport{TLSClientConfig: insecure}}}, "https://" + n.tls}, //nolint:staticcheck // http.Transport refuses :protocol
	} {
		for _, kind := range []string{"idle", "busy"} {
			flowing.Add(2)
			ended.Add(2)
			name := version + "," + kind
			socket, _, err := websocket.Dial(t.Context(), client.base+"/ws/"+kind+"?"+name, &websocket.DialOptions{HTTPClient: client.Client})
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			go peer("client of "+name, socket, kind == "busy")
		}
	}

	flowing.Wait()
	stopped.Store(new(time.Now()))
	n.signal(syscall.SIGTERM)
	n.awaitExit(waitTimeout)
	ended.Wait()
}
