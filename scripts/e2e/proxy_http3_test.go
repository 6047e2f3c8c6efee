package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestHTTP3 checks that HTTP/3 is advertised to TLS clients, that requests and responses are proxied
// intact, that a connection survives configuration changes, and that a request in flight during
// shutdown completes.
func TestHTTP3(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n := c.addHTTP3Node()
	c.addService("bin", httpbin(t), "/bin")

	plain := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}}
	t.Cleanup(plain.CloseIdleConnections)
	resp, err := plain.Get("https://" + n.tls + "/bin/get")
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if got, want := resp.Header.Get("Alt-Svc"), fmt.Sprintf(`h3=":%s"; ma=86400`, n.tls[strings.LastIndexByte(n.tls, ':')+1:]); got != want {
		t.Errorf("Alt-Svc %q, want %q", got, want)
	}

	quic := newHTTP3Client(t)
	send := func(method, path string, body io.Reader) (*http.Response, []byte) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), method, "https://"+n.tls+path, body)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "text/plain")

		resp, err := quic.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		b, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp, b
	}

	resp, b := send("GET", "/bin/get", nil)
	if resp.StatusCode != 200 || resp.Header.Get("Via") == "" || resp.Header.Get("Alt-Svc") != "" || !bytes.Contains(b, []byte(`"3 sluice/`)) {
		t.Errorf("%s %v %s", resp.Status, resp.Header, b)
	}
	large := bytes.Repeat([]byte("0123456789abcdef"), 1<<15)
	if _, b = send("POST", "/bin/anything", bytes.NewReader(large)); !bytes.Contains(b, large) {
		t.Errorf("%d bytes came back for a body of %d", len(b), len(large))
	}
	if resp, _ = send("GET", "/none", nil); resp.StatusCode != 404 {
		t.Errorf("no route: %s", resp.Status)
	}

	c.must("POST", "/plugins", form("name", "key-auth"), 201, waitForAll)
	if resp, _ = send("GET", "/bin/get", nil); resp.StatusCode != 401 {
		t.Errorf("without a key: %s", resp.Status)
	}

	send("GET", "/../a", nil)
	recent := awaitReasons(c.client, "/debug/requests?status=400,401", nil, "path escapes the root",
		"key-auth: no API key in the request: expected header 'apikey' or query parameter 'apikey'")
	if got := recent.list("data")[0]["protocol"]; got != "HTTP/3.0" {
		t.Errorf("recorded the protocol %v", got)
	}
	c.must("DELETE", "/plugins/"+c.get("/plugins").list("data")[0]["id"].(string), nil, 204, waitForAll)

	status := make(chan int, 1)
	go func() {
		resp, err := quic.Get("https://" + n.tls + "/bin/delay/1")
		if err != nil {
			t.Error(err)
			status <- 0
			return
		}
		status <- resp.StatusCode
		_ = resp.Body.Close()
	}()
	eventually(t, waitTimeout, func() error {
		if writing := n.status.get("/status").number("server", "connections_writing"); writing < 1 {
			return fmt.Errorf("%v requests are being answered", writing)
		}
		return nil
	}, n.program)

	if err := n.proc.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	n.awaitExit(waitTimeout)
	if status := <-status; status != 200 {
		t.Errorf("the request under way got %d", status)
	}
}

// TestBrowserOverHTTP3 tests interoperability with Chromium's QUIC implementation.
func TestBrowserOverHTTP3(t *testing.T) {
	t.Parallel()
	testkit.Program(t, "chromium")
	c := newCluster(t, 0)
	n := c.addHTTP3Node()
	c.addService("bin", httpbin(t), "/bin")
	conn, err := tls.Dial("tcp", n.tls, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	key := sha256.Sum256(conn.ConnectionState().PeerCertificates[0].RawSubjectPublicKeyInfo)
	_ = conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	browser := exec.CommandContext(ctx, "chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--user-data-dir="+t.TempDir(), "--enable-quic",
		"--origin-to-force-quic-on="+n.tls, "--ignore-certificate-errors-spki-list="+base64.StdEncoding.EncodeToString(key[:]),
		"--dump-dom", "https://"+n.tls+"/bin/get")
	browser.WaitDelay = 5 * time.Second
	var said bytes.Buffer
	browser.Stderr = &said
	page, err := browser.Output()
	if err != nil || !bytes.Contains(page, []byte("3 sluice/")) {
		t.Errorf("the page is %s, %v\n%s", page, err, said.String())
	}
}
