package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

const logDirectives = `
map $uri $section {
	default other;
	/Health "";
	~^/v(\d+)/(?<rest>.+) "$rest-$1";
	"~*\.PNG$" 0;
	\default escaped;
}
map $section$http_x_quiet $keep { "" 0; 0 0; ~yes$ ""; default 1; }
log_format tabs '$request_method\t$uri\t"$section"\\t\'$arg_a\' ' "\"$http_user_agent\"\r\n${status}x" \$http_missing;
log_format json escape=json '{"agent":"$http_user_agent","none":"$http_missing","s":"$section"}';
`

// startSyslogListener starts a UDP syslog listener. read returns the lines without timestamps, up to the one
// that contains last.
func startSyslogListener(t *testing.T) (address string, read func(last string) []string) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	stamp := regexp.MustCompile(`>\w{3} [ \d]\d \d\d:\d\d:\d\d `)
	return server.LocalAddr().String(), func(last string) (lines []string) {
		for b := make([]byte, 4096); len(lines) == 0 || !strings.Contains(lines[len(lines)-1], last); {
			_ = server.SetReadDeadline(time.Now().Add(waitTimeout))
			n, _, err := server.ReadFrom(b)
			if err != nil {
				t.Fatalf("after %q: %v", lines, err)
			}
			lines = append(lines, stamp.ReplaceAllString(string(b[:n]), ">TIME "))
		}
		return lines
	}
}

// TestLogsMatchNginx compares the logs of Sluice and nginx for the same directives and requests.
func TestLogsMatchNginx(t *testing.T) {
	t.Parallel()
	include := saveText(t, filepath.Join(t.TempDir(), "logs.conf"), logDirectives)
	server, read := startSyslogListener(t)
	proxyLog, adminLog := "syslog:server="+server+" tabs if=$keep", "syslog:server="+server+",facility=local3,severity=warn,tag=api,nohostname json"

	proxy, admin := process.FreeAddress(), process.FreeAddress()
	serveWithNginx(t, admin, fmt.Sprintf(`include %s;
		server { listen %s; access_log %s; return 404; } server { listen %s; access_log %s; return 404; }`, include, proxy, proxyLog, admin, adminLog))
	g := newGateway(t, "KONG_NGINX_HTTP_INCLUDE="+include, "KONG_PROXY_ACCESS_LOG="+proxyLog, "KONG_ADMIN_ACCESS_LOG="+adminLog).startAndWait()

	sendRequests := func(base string) {
		c := &client{t: t, base: base}
		for _, path := range []string{"/a?a=1", "/health", "/v2/b/c", "/x.png", "/quiet", "/v1/last"} {
			c.must("GET", path, nil, http.StatusNotFound,
				headers{"User-Agent", "é \"a\"\t\\"}, headers{"X-Quiet", map[bool]string{true: "yes"}[path == "/quiet"]})
		}
	}
	var want []string
	for _, address := range []string{proxy, admin} {
		sendRequests("http://" + address)
		lines := read("last")
		if len(lines) < 3 {
			t.Fatalf("nginx logged %q, want at least 3 lines", lines)
		}
		want = append(want, lines...)
	}

	// Sluice does not keep the order of lines from different connections, so the log is complete only
	// once the process has exited. A datagram of the test's own then marks the end.
	sendRequests(g.proxy.base)
	sendRequests(g.admin.base)
	g.stop()
	const end = "end of the log"
	conn, err := net.Dial("udp", server)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := io.WriteString(conn, end); err != nil {
		t.Fatal(err)
	}
	got := read(end)
	got = got[:len(got)-1]
	slices.Sort(got)
	slices.Sort(want)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("log lines (-nginx +ours):\n%s", diff)
	}
}
