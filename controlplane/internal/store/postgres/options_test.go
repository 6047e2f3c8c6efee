package postgres

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/postgrestest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestLibpqEnvironment(t *testing.T) {
	t.Setenv("PGSSLMINPROTOCOLVERSION", "TLSv1.3")
	t.Setenv("PGGSSENCMODE", "require")
	if _, err := Config("postgres://a/d"); err == nil || !strings.Contains(err.Error(), "PGGSSENCMODE") {
		t.Errorf("got %v, want a refusal of PGGSSENCMODE", err)
	}
	config, err := Config("postgres://a/d?sslmode=require&gssencmode=disable")
	must(t, err)
	if config.ConnConfig.TLSConfig.MinVersion != tls.VersionTLS13 {
		t.Error("PGSSLMINPROTOCOLVERSION is ignored")
	}
}

func TestLibpqOptions(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	server := postgrestest.New(t)
	config, err := Config(strings.Replace(server.URL(), "127.0.0.1", "127.0.0.2", 1) + "&hostaddr=127.0.0.1&keepalives=1&keepalives_idle=30" +
		"&keepalives_interval=10&keepalives_count=7&tcp_user_timeout=9000&gssencmode=disable&gssdelegation=0&sslcompression=0&sslcrl=" +
		"&ssl_min_protocol_version=TLSv1.2&load_balance_hosts=random&fallback_application_name=mine&client_encoding=auto" +
		"&target_session_attrs=read-write&options=-c%20work_mem%3D5MB%20-c%20idle_session_timeout%3D1h")
	must(t, err)
	conn, err := pgx.ConnectConfig(t.Context(), config.ConnConfig)
	must(t, err)
	defer func() { _ = conn.Close(t.Context()) }()
	_, err = conn.Exec(t.Context(), sessionSQL)
	must(t, err)
	var settings string
	must(t, conn.QueryRow(t.Context(), "SELECT current_setting('application_name') || ' ' || current_setting('work_mem') || ' ' || current_setting('idle_session_timeout')").Scan(&settings))
	if settings != "mine 5MB 0" {
		t.Errorf("got settings %q", settings)
	}
	raw, err := conn.PgConn().Conn().(*net.TCPConn).SyscallConn()
	must(t, err)
	must(t, raw.Control(func(fd uintptr) {
		if count, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_KEEPCNT); count != 7 {
			t.Errorf("the socket sends %d keepalive probes, want 7: %v", count, err)
		}
	}))

	config, err = Config("postgres://a,b/d?sslmode=require&ssl_min_protocol_version=TLSv1.3")
	must(t, err)
	if c := config.ConnConfig; c.TLSConfig.MinVersion != tls.VersionTLS13 || c.Fallbacks[0].TLSConfig.MinVersion != tls.VersionTLS13 {
		t.Error("ssl_min_protocol_version does not apply to every host")
	}
	for _, option := range []string{
		"gssencmode=require", "keepalives_idle=soon", "sslcrl=/crl", "oauth_client_secret=hunter2", "hostaddr=127.0.0.1,127.0.0.2", "hostaddr=name",
		"load_balance_hosts=on", "ssl_max_protocol_version=SSLv3", "replication=database", "target_session_attrs=standby",
	} {
		name, _, _ := strings.Cut(option, "=")
		if _, err := Config("postgres://h/d?" + option); err == nil || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want a refusal by name", option, err)
		}
	}
}

// startPgBouncer returns the URL of a PgBouncer in front of server.
func startPgBouncer(t *testing.T, server *postgrestest.Server, settings string) string {
	binary := testkit.Program(t, "pgbouncer")
	address := testkit.FreeAddress(t)
	if os.Geteuid() == 0 {
		settings += "\nuser = nobody"
	}
	file := filepath.Join(t.TempDir(), "pgbouncer.ini")
	must(t, os.WriteFile(file, fmt.Appendf(nil, "[databases]\npostgres = host=127.0.0.1 port=%s user=sluice password=%s\n"+
		"[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = %d\nunix_socket_dir =\nauth_type = any\n%s\n",
		strings.TrimPrefix(server.Address(), "127.0.0.1:"), postgrestest.Password, address.Port, settings), 0o600))
	cmd := exec.Command(binary, file)
	must(t, cmd.Start())
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	testkit.Eventually(t, func() error {
		conn, err := net.Dial("tcp", address.String())
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return strings.Replace(server.URL(), server.Address(), address.String(), 1)
}

func TestPgBouncer(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	server := postgrestest.New(t)
	for _, settings := range []string{"pool_mode = transaction", "pool_mode = statement", "pool_mode = transaction\nserver_round_robin = 1\nmin_pool_size = 3"} {
		b := backend(t, startPgBouncer(t, server, settings), bolt.Options{})
		if _, err := b.Open(t.Context()); err == nil || !strings.Contains(err.Error(), "session pooling") {
			t.Errorf("%s: got %v, want advice on pooling", settings, err)
		}
	}
	url := startPgBouncer(t, server, "pool_mode = session") + "&keepalives=1&tcp_user_timeout=9000"
	a, b := open(t, url), open(t, url)
	must(t, put(t, a, "id", "body"))
	wantBody(t, b, "id", "body")
}
