package plan_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

// Each bundled plugin that cannot be built denies requests or is left out, as its role says: on a served
// route, on a new one, and after a restart.
func TestEveryPluginFailsByItsRole(t *testing.T) {
	for _, p := range plugins.All {
		t.Run(p.Name, func(t *testing.T) {
			if p.Role == pdk.RoleUndeclared {
				t.Fatal("a bundled plugin must declare its Role")
			}
			if p.Schema.Field("config").Hints.Category == "Authentication" && p.Role != pdk.RoleAuthentication {
				t.Errorf("Role = %d, want RoleAuthentication", p.Role)
			}
			runWithDeltasAndSnapshots(t, func(_ *testing.T, n *node) {
				n.write(put("plugins", "x", object{"name": p.Name, "condition": "("}), routeTo("new"))
				served := map[string]string{"/a": "h auth:1", "/b": "h", "/new": "h"}
				if p.Role == pdk.RoleOptional {
					n.expect(served, "x omitted")
					n.restart(nil)
					n.expect(served, "x omitted")
				} else {
					denied := map[string]string{"/a": "503", "/b": "503", "/new": "503"}
					n.expect(denied, "x blocking")
					n.restart(nil)
					n.expect(denied, "x blocking", "unready")
				}
				n.write(config.Change{Op: config.Delete, Kind: "plugins", ID: "x"})
				n.expect(served)
			})
		})
	}
}

func TestWiderConfigDoesNotReplaceAnOptionalPlugin(t *testing.T) {
	runWithDeltasAndSnapshots(t, func(_ *testing.T, n *node) {
		n.write(plugin("wide", "cache", "all"), plugin("x", "cache", "bad", "route", "b"))
		n.expect(map[string]string{"/a": "h auth:1 cache:all", "/b": "h"}, "x omitted")
		n.write(plugin("x", "cache", "own", "route", "b"))
		n.expect(map[string]string{"/b": "h cache:own"})
		n.write(plugin("y", "cache", "bad", "consumer", "alice"))
		n.expect(map[string]string{"/a alice": "h auth:1", "/a bob": "h auth:1 cache:all"}, "y omitted")
	})
}

func TestMissingPolicyOfAConsumerDeniesOnlyThatConsumer(t *testing.T) {
	runWithDeltasAndSnapshots(t, func(_ *testing.T, n *node) {
		n.write(plugin("x", "guard", "bad", "consumer", "alice"))
		n.expect(map[string]string{"/a alice": "503", "/a bob": "h auth:1", "/b": "h"}, "x blocking")
	})
}

// A plugin that the node lacks has the role that a control plane has announced, before or after its config arrived.
func TestAnnouncedRoles(t *testing.T) {
	denied := map[string]string{"/b": "503", "/new": "503"}
	for role, want := range map[pdk.Role]map[string]string{
		pdk.RoleAuthentication: denied,
		pdk.RoleAuthorization:  denied,
		pdk.RolePolicy:         denied,
		pdk.RoleOptional:       {"/b": "h", "/new": "h"},
		pdk.RoleUndeclared:     {"/b": "h", "/new": "503"},
	} {
		for at := range 2 {
			runWithDeltasAndSnapshots(t, func(t *testing.T, n *node) {
				announce := func(roles map[string]pdk.Role) {
					if err := n.AnnounceRoles(t.Context(), roles); err != nil {
						t.Fatal(err)
					}
				}

				if at == 0 {
					announce(map[string]pdk.Role{"custom": role})
				}
				n.write(plugin("x", "custom", ""), routeTo("new"))
				if at == 1 {
					announce(map[string]pdk.Role{"custom": role})
				}
				announce(map[string]pdk.Role{"other": pdk.RolePolicy}) // from a control plane without the plugin

				for request, response := range want {
					if got := n.get(request); got != response {
						t.Errorf("role %d, announced at step %d: %s got %q, want %q", role, at, request, got, response)
					}
				}

				n.write(remove("plugins", "x"))
				n.expect(map[string]string{"/b": "h", "/new": "h"})
			})
		}
	}
}

func TestStricterOfOwnAndAnnouncedRoleCounts(t *testing.T) {
	runWithDeltasAndSnapshots(t, func(t *testing.T, n *node) {
		if err := n.AnnounceRoles(t.Context(), map[string]pdk.Role{"guard": pdk.RoleOptional, "cache": pdk.RolePolicy}); err != nil {
			t.Fatal(err)
		}
		n.write(plugin("x", "guard", "bad", "route", "a"), plugin("y", "cache", "bad", "route", "b"))
		n.expect(map[string]string{"/a": "503", "/b": "503"}, "x blocking", "y blocking")
	})
}
