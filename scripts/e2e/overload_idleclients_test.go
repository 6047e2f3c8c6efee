package e2e

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"
)

// idleClient sends a simulated client's initial traffic on a new connection, which is then left idle.
type idleClient func(conn net.Conn) error

func sendingClient(text string) idleClient {
	return func(conn net.Conn) error {
		_, err := io.WriteString(conn, text)
		return err
	}
}

// h2Preface is the client preface with an empty SETTINGS frame.
const h2Preface = http2.ClientPreface + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// keepAliveClient is an idleClient that requests /plain once and leaves the connection open.
func keepAliveClient(conn net.Conn) error {
	response, err := getOnConn(conn, "/plain")
	if err == nil && response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return err
}

// getOnConn makes a GET request and discards the response body.
func getOnConn(conn net.Conn, path string) (*http.Response, error) {
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: h\r\n\r\n", path); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return nil, err
	}
	return response, response.Body.Close()
}

// idleHTTP2Client sends the preface and waits for the server's first frame.
func idleHTTP2Client(conn net.Conn) error {
	if err := sendingClient(h2Preface)(conn); err != nil {
		return err
	}
	_, err := http2.NewFramer(nil, conn).ReadFrame()
	return err
}

func withTLSHandshake(protocol string, next idleClient) idleClient {
	return func(conn net.Conn) error {
		return next(tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}, CurvePreferences: []tls.CurveID{tls.X25519}}))
	}
}

// unfinishedHeader returns about size bytes of HTTP/1.1 request headers without the final blank line.
func unfinishedHeader(size int) string {
	return "GET /plain HTTP/1.1\r\nHost: h\r\n" + strings.Repeat("X-Padding: "+strings.Repeat("a", 1011)+"\r\n", size>>10)
}

// unfinishedHeaderBlock returns an HTTP/2 header block of 16 KiB frames, none of which has the
// END_HEADERS flag.
func unfinishedHeaderBlock(frames int) string {
	frame := func(kind string) string {
		return "\x00\x40\x00" + kind + "\x00\x00\x00\x00\x01" + strings.Repeat("a", 16<<10)
	}
	return h2Preface + frame("\x01") + strings.Repeat(frame("\x09"), frames-1)
}

// unfinishedClientHello returns the first 48 KiB of a TLS ClientHello that declares a length of 64 KiB.
func unfinishedClientHello() string {
	record := "\x16\x03\x01\x40\x00\x01\x00\xff\x00" + strings.Repeat("a", 16<<10-4)
	return strings.Repeat(record, 3)
}

// openIdleClients opens count connections one after another. It keeps only the newest ones open and returns
// them, oldest first. keep is their number, and must exceed the node's connection limit. closeAll
// closes them.
func openIdleClients(t *testing.T, network, address string, count, keep int, client idleClient) (open []net.Conn, closeAll func()) {
	t.Helper()
	abort := func(conn net.Conn) {
		if tcp, ok := conn.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // leaves no port in TIME_WAIT
		}
		_ = conn.Close()
	}
	closeAll = func() {
		for _, conn := range open {
			abort(conn)
		}
	}
	t.Cleanup(closeAll)

	failed, last := 0, error(nil)
	for range count {
		conn, err := net.DialTimeout(network, address, waitTimeout)
		if err != nil {
			t.Fatal(err)
		}
		if open = append(open, conn); len(open) > keep {
			abort(open[0])
			open = open[1:]
		}
		_ = conn.SetDeadline(time.Now().Add(waitTimeout))
		if err := client(conn); err != nil { // the node may already have evicted the connection
			failed, last = failed+1, err
		}
	}

	if failed > count/10 {
		t.Fatalf("%d of %d clients failed, the last with: %v", failed, count, last)
	}
	return open, closeAll
}
