package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// TestPluginServers runs external plugins over both protocols, including server crashes and restarts.
func TestPluginServers(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	settings := []string{"--plugins", "bundled,protobuf-hello,msgpack-hello", "--pluginserver_names", "protobuf,msgpack"}
	for name, protocol := range map[string]string{"protobuf": "ProtoBuf:1", "msgpack": "MsgPack:1"} {
		socket := filepath.Join(dir, name)
		as := "env " + pluginProtocol + "=" + protocol + " "
		settings = append(settings, "--pluginserver_"+name+"_socket", socket, "--pluginserver_"+name+"_query_cmd", as+self,
			"--pluginserver_"+name+"_start_cmd", as+pluginSocket+"="+socket+" "+self)
	}

	c := newCluster(t, 0, settings...)
	n := c.addNode(settings...)
	up := newEcho(t, "up")
	c.addService("up", up.URL, "/up")
	if r := c.must("GET", "/", nil, 200); !strings.Contains(string(r.body), `"protobuf-hello":{"priority":10,"version":"1.2.3"}`) {
		t.Errorf("GET / does not have the plugin: %s", r.body)
	}

	for _, name := range []string{"protobuf-hello", "msgpack-hello"} {
		t.Run(name, func(t *testing.T) {
			if r := c.try("POST", "/plugins", form("name", name, "config.mesage", "x")); r.status != 400 ||
				!strings.Contains(string(r.body), `"mesage":"unknown field"`) {
				t.Errorf("a wrong config: %d %s", r.status, r.body)
			}

			id := c.must("POST", "/plugins", form("name", name, "config.message", "Hi"), 201, waitForAll).text("id")
			first := n.get("/up")
			greeting, pid, _ := strings.Cut(first.header.Get("X-Hello"), " from ")
			if greeting != "Hi" || first.header.Get("X-Length") != strconv.Itoa(len(first.body)) {
				t.Fatalf("got %v", first.header)
			}

			// A killed server is restarted, and requests wait for it.
			number, err := strconv.Atoi(pid)
			if err != nil {
				t.Fatal(err)
			}
			if err := syscall.Kill(number, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			eventually(t, waitTimeout, func() error {
				_, now, _ := strings.Cut(n.try("GET", "/up", nil).header.Get("X-Hello"), " from ")
				if now == "" || now == pid {
					return fmt.Errorf("answered by the process %q", now)
				}
				return nil
			}, n.program)

			c.must("PATCH", "/plugins/"+id, form("config.message", "refuse"), 200, waitForAll)
			awaitReason := func(r *response, want string) {
				eventually(t, waitTimeout, func() error {
					if got := c.try("GET", "/debug/requests/"+r.header.Get("X-Kong-Request-Id"), nil); !strings.Contains(string(got.body), `"reason":"`+want) {
						return fmt.Errorf("got %s, want the reason %q", got.body, want)
					}
					return nil
				})
			}
			awaitReason(n.must("GET", "/up", nil, 403), name+": trial ended")

			// A crashing plugin fails its own requests, and the node keeps serving.
			c.must("PATCH", "/plugins/"+id, form("config.die", "true"), 200, waitForAll)
			awaitReason(n.must("GET", "/up", nil, 500), name+": error: ")
			c.must("DELETE", "/plugins/"+id, nil, 204, waitForAll)
			eventually(t, waitTimeout, func() error { return n.try("GET", "/up", nil).checkStatus(200) }, n.program)
		})
	}

	// A node without the plugin servers reports that and keeps serving.
	plain := c.addNode()
	r := c.must("POST", "/plugins", form("name", "msgpack-hello", "config.message", "Hi"), 201, waitForAll)
	if r.header.Get("X-Sluice-Refused") == "" || plain.get("/up").status != 200 {
		t.Errorf("a node without the plugin: %v", r.header)
	}

	last := 0
	eventually(t, waitTimeout, func() (err error) {
		_, pid, _ := strings.Cut(n.try("GET", "/up", nil).header.Get("X-Hello"), " from ")
		last, err = strconv.Atoi(pid)
		return err
	}, n.program)
	n.stop()
	if err := syscall.Kill(last, 0); err == nil {
		t.Errorf("the plugin server %d is left", last)
	}
}

// TestPluginsInJavaScript runs a plugin with Kong's JavaScript PDK.
func TestPluginsInJavaScript(t *testing.T) {
	t.Parallel()
	dir := npmProject(t, "jsplugin")
	server := filepath.Join(dir, "node_modules", ".bin", "kong-js-pluginserver") + " -d " + filepath.Join(dir, "plugins")
	settings := []string{
		"--plugins", "bundled,js-hello", "--pluginserver_names", "js", "--pluginserver_js_socket", filepath.Join(dir, "js.sock"),
		"--pluginserver_js_query_cmd", server + " --dump-all-plugins", "--pluginserver_js_start_cmd", server + " -p " + dir + " --sock-name js.sock",
	}
	c := newCluster(t, 0, settings...)
	n := c.addNode(settings...)
	up := newEcho(t, "up")
	c.addService("up", up.URL, "/up")
	c.must("POST", "/plugins", form("name", "pre-function", "config.access[]", "kong.ctx.shared.left = 'a word'"), 201, waitForAll)
	id := c.must("POST", "/plugins", form("name", "js-hello", "config.message", "Hi"), 201, waitForAll).text("id")
	want := "Hi, joe at " + strings.TrimPrefix(n.base, "http://") + ": a word"
	if r := n.get("/up", headers{"X-Name", "joe"}); r.header.Get("X-JS") != want {
		t.Errorf("got %q, want %q", r.header.Get("X-JS"), want)
	}
	n.awaitOutput("js-hello has seen joe")
	c.must("PATCH", "/plugins/"+id, form("config.status", "403"), 200, waitForAll)
	for range 3 {
		if r := n.try("GET", "/up", nil, headers{"X-Name", "joe"}); r.status != 403 || string(r.body) != "enough" {
			t.Errorf("got %d %s", r.status, r.body)
		}
	}
}
