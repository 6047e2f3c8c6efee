package controlplane

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/process/listen"
)

// refuseRebinding guards a listener against DNS rebinding. A page at http://page.example.com:8001 can point its own
// name at 127.0.0.1, and its requests to the Admin API are then same-origin: only their Host header gives them away.
//
// With RBAC the page has no token, and with TLS the certificate lacks its name. A reverse proxy has names that we
// cannot know, and its port tells it apart.
func (c *ControlPlane) refuseRebinding(l listen.HTTP, next http.Handler) http.Handler {
	ports := c.localPorts(l)
	allowsAllPages := slices.Contains(c.s.List("admin_gui_url"), "*")
	if len(ports) == 0 || l.Setting.TLS || c.s.Bool("enforce_rbac") || allowsAllPages {
		return next
	}

	own := c.ownNames()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, port := splitHost(r.Host)
		if !slices.Contains(ports, port) || own[name] || !rest.IsRegistrable(name) {
			next.ServeHTTP(w, r)
			return
		}

		message := fmt.Sprintf(
			"possible DNS rebinding: %s is not a name of this machine; to allow it, list http://%[1]s:%d in admin_gui_url beside the web UI's URL",
			name,
			port,
		)
		w.Header().Set("Content-Type", "application/json; charset=utf-8")
		w.WriteHeader(http.StatusForbidden)
		_ = json.NewEncoder(w).Encode(map[string]string{"message": message})
	})
}

// localPorts returns the ports at which a listener is meant for local clients, or nil if it has names that we cannot know.
// A listener on another address than loopback is local if admin_gui_url names only loopback, as in a container. Docker
// may then publish it on other ports, which the URLs in the settings have.
func (c *ControlPlane) localPorts(l listen.HTTP) []int {
	address, isTCP := l.Addr().(*net.TCPAddr)
	if !isTCP {
		return nil
	}
	ports := []int{address.Port}
	if address.IP.IsLoopback() {
		return ports
	}

	pages := c.s.List("admin_gui_url")
	isRemote := func(page string) bool { return !rest.IsLoopbackURL(page) }
	if len(pages) == 0 || slices.ContainsFunc(pages, isRemote) {
		return nil
	}

	for _, text := range slices.Concat(pages, []string{c.s.String("admin_gui_api_url")}) {
		if !strings.Contains(text, "//") {
			text = "http://" + text // admin_gui_api_url may lack a scheme
		}
		if u, err := url.Parse(text); err == nil && u.Scheme == "http" && rest.IsLoopbackURL(text) {
			_, port := splitHost(u.Host)
			ports = append(ports, port)
		}
	}
	return ports
}

// ownNames returns the host names that the machine or the settings give to this control plane.
func (c *ControlPlane) ownNames() map[string]bool {
	hosts := []string{c.hostname, c.s.String("cluster_advertise")}
	for _, text := range slices.Concat(c.s.List("admin_gui_url"), []string{c.s.String("admin_gui_api_url")}) {
		if u, err := url.Parse(text); err == nil {
			hosts = append(hosts, cmp.Or(u.Host, text)) // admin_gui_api_url may lack a scheme
		}
	}

	// The hosts file has the machine's full name. No page can rebind a name in it, because DNS is not asked.
	hostsFile, _ := os.ReadFile(c.s.Path("dns_hostsfile")) // a container may have none
	for line := range strings.Lines(string(hostsFile)) {
		entry, _, _ := strings.Cut(line, "#")
		hosts = append(hosts, strings.Fields(entry)...)
	}

	names := map[string]bool{}
	for _, host := range hosts {
		name, _ := splitHost(host)
		names[name] = true
	}
	return names
}

// splitHost returns the name in a Host header, in lower case and without a final dot, and its port.
func splitHost(host string) (name string, port int) {
	u := url.URL{Host: host}
	port, _ = strconv.Atoi(cmp.Or(u.Port(), "80")) // one that is too large is no listener's
	return strings.ToLower(strings.TrimRight(u.Hostname(), ".")), port
}
