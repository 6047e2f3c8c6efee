package e2e

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
)

// Sluice passes the status lines that nginx parses, except those that are not HTTP/1 or cannot be sent on.
func TestStatusLinesAsInNginx(t *testing.T) {
	t.Parallel()
	stricter := []string{"HTTP/2.0 200 OK", "HTTP/1.10 200 OK", "HTTP/1.1 099 x", "HTTP/1.1 2 0 0 OK", "HTTP/1.1 200 a\x01b"}
	lines := append([]string{
		"HTTP/1.1 403.1 Forbidden", "HTTP/1.1 403.14", "HTTP/1.1 403.", "HTTP/1.1 403.a x", "HTTP/1.1 4031 x", "HTTP/1.1 200OK", "HTTP/1.1 200\tOK",
		"HTTP/1.1  200 OK", "HTTP/1.1 200", "HTTP/1.1 200 ", "HTTP/1.1 200  OK", "HTTP/1.2 200 OK", "HTTP/01.1 200 OK", "HTTP/1 200 OK", "HTTP/2 200",
		"http/1.1 200 OK", "HTTP/1.1 20 OK", "HTTP/1.1 999 x", "HTTP/1.1 200 \xe9", "HTTP/1.1\t200 OK", " HTTP/1.1 200 OK", "ICY 200 OK", "HTTP/1.1    20",
	}, stricter...)

	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i, err := strconv.Atoi(r.URL.Query().Get("line"))
		if err != nil {
			return
		}
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			_, _ = fmt.Fprint(conn, lines[i], "\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
			_ = conn.Close()
		}
	}))
	defer upstream.Close()

	nginx := startNginx(t, nginxBlocks{"location": "add_header Parsed 1 always;"}, "proxy", upstream.Listener.Addr().String())
	c := newCluster(t, 1)
	c.addService("all", upstream.URL, "/")

	for i, line := range lines {
		path := fmt.Sprint("/?line=", i)
		want := "502"
		if i < len(lines)-len(stricter) {
			want = statusParsedByNginx(t, nginx.plain, path)
		}
		if r := c.nodes[0].try("GET", path, nil); r.err != nil || strconv.Itoa(r.status) != want {
			t.Errorf("%q: got %d (%v), want %s", line, r.status, r.err, want)
		}
	}
}

// statusParsedByNginx returns the status of a response, or 502 if nginx relayed it as an HTTP/0.9 body.
func statusParsedByNginx(t *testing.T, address, path string) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, _ = fmt.Fprintf(conn, "GET %s HTTP/1.0\r\n\r\n", path)
	response, _ := bufio.NewReader(conn).ReadString(0) // up to the end
	if !strings.Contains(response, "\r\nParsed: 1\r\n") {
		return "502"
	}
	return strings.TrimPrefix(response, "HTTP/1.1 ")[:3]
}
