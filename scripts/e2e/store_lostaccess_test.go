package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// lostNames returns the sorted entities of the problem writes_lost at a path, as "kind name".
func lostNames(c *cluster, path string, with headers) string {
	var names []string
	for _, p := range c.try("GET", path, nil, with).list("data") {
		if e := p["entity"].(map[string]any); p["check"] == "writes_lost" {
			names = append(names, strings.TrimSuffix(fmt.Sprint(e["kind"], " ", e["name"]), " <nil>"))
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// These writes create no revision, so the nodes have nothing to do with their loss.
func TestLostAdminWritesAreListedUntilRepeated(t *testing.T) {
	t.Parallel()
	db := newManagedPostgres(t)
	c := newEnforcingCluster(t, "--store_url", db.url)
	root := headers{"Kong-Admin-Token", "root"}

	write := func(method, path string, body any) *response {
		t.Helper()
		r := c.try(method, path, body, root)
		if r.err != nil || r.status >= 300 {
			t.Fatalf("%s %s = %d %s, %v", method, path, r.status, r.body, r.err)
		}
		return r
	}
	token := func(body object) headers {
		return headers{"Kong-Admin-Token", write("POST", "/admin-tokens", body).text("token")}
	}

	write("POST", "/workspaces", object{"name": "team"})
	leaked := token(object{"name": "leaked", "role": "admin"})
	editor := token(object{"name": "editor", "role": "editor"})
	tenant := headers{"Kong-Admin-Token", "tenant-user-secret"}
	write("POST", "/team/rbac/users", object{"name": "tenant", "user_token": "tenant-user-secret"})
	write("POST", "/team/rbac/users/tenant/roles", object{"roles": "workspace-super-admin"})
	join := write("POST", "/clustering/tokens", object{"address": c.clusterAddress}).text("id")
	write("POST", "/admins", object{"username": "gone"})
	write("POST", "/admins", object{"username": "suspended"})
	write("POST", "/groups", object{"name": "contractors"})
	write("POST", "/rbac/users", object{"name": "rotated", "user_token": "old-user-secret"})
	write("POST", "/team/rbac/roles", object{"name": "limited"})

	addRole := func() {
		write("POST", "/rbac/roles", object{"name": "new"})
		write("POST", "/rbac/roles/new/endpoints", object{"endpoint": "/routes", "actions": "read"})
	}
	addUser := func() {
		write("POST", "/rbac/users", object{"name": "hired", "user_token": "hired-user-secret"})
		write("POST", "/rbac/users/hired/roles", object{"roles": "new"})
	}
	lost := []struct {
		name  string
		write func()
	}{
		{"admin_tokens leaked", func() { write("DELETE", "/admin-tokens/leaked", nil) }},
		{"admin_tokens pipeline", func() { token(object{"name": "pipeline", "role": "editor"}) }},
		{"admins gone", func() { write("DELETE", "/admins/gone", nil) }},
		{"admins invited", func() { write("POST", "/admins", object{"username": "invited"}) }},
		{"admins suspended", func() { write("PATCH", "/admins/suspended", object{"enabled": false}) }},
		{"join_tokens", func() { write("DELETE", "/clustering/tokens/"+join, nil) }},
		{"rbac_groups contractors", func() { write("DELETE", "/groups/contractors", nil) }},
		{"rbac_roles limited", func() {
			write("POST", "/team/rbac/roles/limited/endpoints", object{"endpoint": "/consumers", "actions": "read", "negative": true})
		}},
		{"rbac_roles new", addRole},
		{"rbac_users hired", addUser},
		{"rbac_users rotated", func() { write("PATCH", "/rbac/users/rotated", object{"user_token": "new-user-secret"}) }},
	}

	var names []string
	awaitListed := func() {
		t.Helper()
		awaitEqual(t, "the lost writes", strings.Join(names, ", "), func() any { return lostNames(c, "/clustering/problems", root) })
	}
	position := func() string {
		return fmt.Sprint(write("POST", "/clustering/release?dry_run=1", nil).field("position"))
	}

	before := position()
	db.promoteLagging(func() {
		for _, w := range lost {
			w.write()
			names = append(names, w.name)
		}
		c.must("GET", "/", nil, 401, leaked)
	})

	awaitListed()
	c.must("GET", "/", nil, 200, leaked)
	if after := position(); after != before {
		t.Errorf("position = %s, want still %s", after, before)
	}

	shown := string(write("GET", "/clustering/problems", nil).body) + c.cli().must("nodes", "release", "--dry-run")
	expectAllWords(t, shown, "admin token leaked", "rbac role limited in workspace team")
	for _, secret := range []string{"sluice_", "$2a$", "user-secret"} {
		if strings.Contains(shown, secret) {
			t.Errorf("the list has %q: %s", secret, shown)
		}
	}

	c.must("GET", "/clustering/problems", nil, 200, editor)
	if got := lostNames(c, "/clustering/problems", editor); got != "" {
		t.Errorf("an editor sees %q, want nothing", got)
	}
	if got := lostNames(c, "/team/clustering/problems", tenant); got != "rbac_roles limited" {
		t.Errorf("the workspace's admin sees %q, want its role", got)
	}

	// Neither another change nor the old token repeats a rotation.
	write("PATCH", "/rbac/users/rotated", object{"comment": "unrelated", "user_token": "old-user-secret"})
	for _, w := range lost {
		awaitListed()
		w.write()
		names = names[1:]
	}
	awaitListed()
}

func TestRepeatedPasswordsAndExpiringKeysLeaveTheList(t *testing.T) {
	t.Parallel()
	db := newManagedPostgres(t)
	c := newCluster(t, 0, "--store_url", db.url)
	c.must("PUT", "/consumers/c", object{}, 200)
	c.must("POST", "/consumers/c/basic-auth", object{"username": "old", "password": "leaked"}, 201)
	c.must("POST", "/consumers/c/key-auth", object{"key": "shortened", "ttl": 86400}, 201)
	c.must("POST", "/consumers/c/oauth2", object{"name": "old", "client_id": "old", "client_secret": "leaked", "hash_secret": true}, 201)
	writes := []func(){
		func() { c.must("PATCH", "/basic-auths/old", object{"password": "changed"}, 200) },
		func() { c.must("PATCH", "/key-auths/shortened", object{"ttl": 3600}, 200) },
		func() { c.must("PATCH", "/oauth2/old", object{"client_secret": "changed", "hash_secret": true}, 200) },
		func() {
			c.must("POST", "/consumers/c/basic-auth", object{"username": "new", "password": "secret"}, 201)
		},
		func() { c.must("POST", "/consumers/c/key-auth", object{"key": "expiring", "ttl": 3600}, 201) },
		func() {
			c.must("POST", "/consumers/c/oauth2", object{"name": "new", "client_id": "new", "client_secret": "secret", "hash_secret": true}, 201)
		},
	}
	db.promoteLagging(func() {
		for _, write := range writes {
			write()
		}
	})
	awaitListed := func(count int) {
		t.Helper()
		c.awaitLostWrites(slices.Repeat([]string{"the store has lost"}, count)...)
	}
	awaitListed(len(writes))

	// None of these repeats a write.
	c.must("PATCH", "/basic-auths/old", object{"password": "leaked", "tags": []string{"unrelated"}}, 200)
	c.must("PATCH", "/key-auths/shortened", object{"tags": []string{"unrelated"}}, 200)
	c.must("POST", "/consumers/c/key-auth", object{"key": "another", "ttl": 3600}, 201)
	c.control.stop()
	c.startUntilReady()
	for i, write := range writes {
		awaitListed(len(writes) - i)
		write()
	}
	awaitListed(0)
}
