package syslog_test

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/pdk/sink"
	"github.com/sluice-gateway/sluice/shared/plugins/syslog"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestSchema(t *testing.T) {
	schematest.ConfigAgrees(t, syslog.Plugin.Schema, syslog.Config{})
}

func listenSyslog(t *testing.T, path string) *net.UnixConn {
	t.Helper()
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func readMessage(t *testing.T, c *net.UnixConn) string {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(testkit.Timeout))
	buf := make([]byte, 1<<16)
	n, err := c.Read(buf)
	if err != nil {
		t.Fatal(err)
	}
	return string(buf[:n])
}

var messagePattern = regexp.MustCompile(`^<(\d+)>[A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d kong: (\{.*\})$`)

func TestSeverities(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	t.Cleanup(syslog.SetSockets(path+".not", path))
	c := listenSyslog(t, path)

	for _, test := range []struct {
		config string
		status int
		want   int
	}{
		{`{}`, 200, 1<<3 | 6},
		{`{"facility":"local3","successful_severity":"notice"}`, 302, 19<<3 | 5},
		{`{"client_errors_severity":"warning"}`, 404, 1<<3 | 4},
		{`{"server_errors_severity":"emerg","facility":"kern"}`, 503, 0},
		{`{"log_level":"err","server_errors_severity":"crit"}`, 500, 1<<3 | 2},
	} {
		p := pdktest.Build(t, pdktest.Options{Plugin: syslog.Plugin, Config: test.config})
		p.DoWith(pdktest.Request{}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{Status: test.status} })
		m := messagePattern.FindStringSubmatch(readMessage(t, c))
		if m == nil || m[1] != fmt.Sprint(test.want) || !json.Valid([]byte(m[2])) {
			t.Errorf("%s: %q", test.config, m)
		}
	}

	// Entries below log_level are not sent.
	p := pdktest.Build(t, pdktest.Options{Plugin: syslog.Plugin, Config: `{"log_level":"warning","server_errors_severity":"warning"}`})
	for _, status := range []int{200, 404, 500} {
		p.DoWith(pdktest.Request{}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{Status: status} })
	}
	if m := messagePattern.FindStringSubmatch(readMessage(t, c)); m == nil || m[1] != fmt.Sprint(1<<3|4) {
		t.Errorf("got %q", m)
	}
}

// Entries wait for a daemon that has yet to start, and for one that restarts.
func TestDaemonDown(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	t.Cleanup(syslog.SetSockets(path))
	p := pdktest.Build(t, pdktest.Options{Plugin: syslog.Plugin})

	for i := range 20 {
		p.Do(pdktest.Request{Path: fmt.Sprint("/entry-", i)})
	}
	testkit.WaitFor(t, "a try without a daemon", func() (tried bool) {
		p.Env.Each(func(_ string, state any) { tried = state.(*sink.Feed).Counts().Waiting < 20 })
		return tried
	})
	first := listenSyslog(t, path)
	for i := range 20 {
		expectEntry(t, first, fmt.Sprint("/entry-", i))
	}

	_ = first.Close()
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	p.Do(pdktest.Request{Path: "/later"})
	expectEntry(t, listenSyslog(t, path), "/later")
}

func expectEntry(t *testing.T, c *net.UnixConn, path string) {
	t.Helper()
	if got := readMessage(t, c); !strings.Contains(got, path+`"`) {
		t.Errorf("got %.200s, want the entry of %s", got, path)
	}
}

func TestOversizedEntryBlocksNoOther(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	t.Cleanup(syslog.SetSockets(path))
	c := listenSyslog(t, path)

	p := pdktest.Build(t, pdktest.Options{Plugin: syslog.Plugin})
	p.Do(pdktest.Request{Path: "/" + strings.Repeat("a", 8<<20)})
	p.Do(pdktest.Request{Path: "/small"})
	expectEntry(t, c, "/small")
}
