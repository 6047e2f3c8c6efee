package pluginserver_test

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/pluginserver"
	"github.com/sluice-gateway/sluice/shared/pluginserver/servertest"
	"github.com/sluice-gateway/sluice/shared/settings"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestSocketChoice checks which of several listening servers gets a request. The sockets are "prefix", the default of
// the setting; "printed", from the query's output; "set", from the setting; and "flag", from -kong-prefix.
func TestSocketChoice(t *testing.T) {
	for _, tt := range []struct {
		name      string
		listening []string
		stale     string // a socket file that nothing listens on
		setSocket bool
		arguments string // of the start command, with DIR for the folder of "flag"
		want      string // "" if the request must fail
	}{
		{name: "default settings", listening: []string{"printed"}, want: "printed"},
		{name: "a server in the prefix", listening: []string{"prefix"}, want: "prefix"},
		{name: "Kong's server runs beside ours", listening: []string{"prefix", "printed"}, want: "prefix"},
		{name: "a leftover in the prefix", listening: []string{"printed"}, stale: "prefix", want: "printed"},
		{name: "the setting", listening: []string{"set", "prefix", "printed"}, setSocket: true, want: "set"},
		{name: "the setting has no fallback", listening: []string{"prefix", "printed"}, setSocket: true},
		{name: "the flag", listening: []string{"flag", "printed"}, arguments: "-kong-prefix DIR", want: "flag"},
		{name: "the flag in quotes", listening: []string{"flag", "printed"}, arguments: `--kong-prefix="DIR"`, want: "flag"},
		{name: "the flag with a variable", listening: []string{"flag", "printed"}, arguments: "-kong-prefix $KONG_PREFIX", want: "flag"},
		{name: "the flag names the prefix", listening: []string{"prefix", "printed"}, arguments: "-kong-prefix $(pwd)", want: "prefix"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			sockets := map[string]string{}
			for _, name := range []string{"prefix", "printed", "set", "flag"} {
				sockets[name] = filepath.Join(filepath.Dir(testkit.SocketPath(t)), "s.socket")
			}
			t.Setenv("KONG_PREFIX", filepath.Dir(sockets["flag"]))

			servers := map[string]*servertest.Server{}
			for _, name := range tt.listening {
				servers[name] = &servertest.Server{Event: func(servertest.Kong, string, map[string]any) {}}
				serve(t, servers[name], sockets[name], "ProtoBuf:1")
			}
			if tt.stale != "" {
				leaveSocketFile(t, sockets[tt.stale])
			}

			args := []string{"--prefix", filepath.Dir(sockets["prefix"])}
			if tt.setSocket {
				args = append(args, "--pluginserver_s_socket", sockets["set"])
			}
			if tt.arguments != "" {
				arguments := strings.ReplaceAll(tt.arguments, "DIR", filepath.Dir(sockets["flag"]))
				args = append(args, "--pluginserver_s_start_cmd", "sh -c 'exec sleep 1000' "+arguments)
			}
			r := buildWithPrintedSocket(t, sockets["printed"], args).Do(pdktest.Request{})

			if failed := r.Err != nil; failed != (tt.want == "") {
				t.Errorf("the request's error is %v, want a call of the server %q", r.Err, tt.want)
			}
			for name, s := range servers {
				if called := s.Accepted() > 0; called != (name == tt.want) {
					t.Errorf("the server %q accepted %d connections, want only %q to be called", name, s.Accepted(), tt.want)
				}
			}
		})
	}
}

func leaveSocketFile(t *testing.T, path string) {
	t.Helper()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}

	l.SetUnlinkOnClose(false)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// buildWithPrintedSocket builds the plugin of the server "s", whose query prints a socket as Kong's Go kit does.
func buildWithPrintedSocket(t *testing.T, socket string, args []string) *pdktest.Plugin {
	t.Helper()
	file := filepath.Join(t.TempDir(), "mine.json")
	text := `{"SocketPath":` + strconv.Quote(socket) + "," + queryOutput("ProtoBuf:1", `["access"]`)[1:]
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	args = append(args, "--pluginserver_names=s", "--pluginserver_s_query_cmd", file)
	s, err := settings.Load(settings.Options{Plane: settings.DataPlane, Args: args, Files: []string{}})
	if err != nil {
		t.Fatal(err)
	}

	list, err := pluginserver.Load(t.Context(), s.PluginServers(), func(string) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	return pdktest.Build(t, pdktest.Options{Plugin: list[0], Config: `{"message":"Hi"}`})
}
