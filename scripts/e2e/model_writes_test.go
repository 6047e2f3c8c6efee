package e2e

import (
	"fmt"
	"maps"
	"slices"
)

// writeSteps returns the steps that change entities or secrets.
func writeSteps() []modelStep {
	return []modelStep{
		{name: "addConsumer", run: func(m *modelRun) { m.addConsumer() }},
		{name: "deleteKey", run: (*modelRun).deleteKey},
		{name: "replaceKey", run: (*modelRun).replaceKey},
		{name: "leaveGroup", run: (*modelRun).leaveGroup},
		{name: "deleteConsumer", run: (*modelRun).deleteConsumer},
		{name: "protectRoute", run: (*modelRun).protectRoute},
		{name: "deleteRoute", run: (*modelRun).deleteRoute},
		{name: "replacePlugin", run: (*modelRun).replacePlugin},
		{name: "addTurnstileRoute", run: func(m *modelRun) { m.addRoute("turnstile") }},
		{name: "addWebhookRoute", run: func(m *modelRun) { m.addRoute("standard-webhooks") }},
		{name: "rotateSecret", run: (*modelRun).rotateSecret},
		{name: "addMismatchedCertificate", run: func(m *modelRun) { m.addCertificate(false) }},
		{name: "replaceCertificateOnly", run: (*modelRun).replaceCertificateOnly},
		{name: "repairCertificate", run: (*modelRun).repairCertificate},
		{name: "deleteCertificate", run: (*modelRun).deleteCertificate},
		{name: "addClientCertificate", run: (*modelRun).addClientCertificate},
	}
}

// revokeSomething revokes some access, chosen at random.
func (m *modelRun) revokeSomething() {
	pickRandom(m, []func(){m.deleteKey, m.replaceKey, m.leaveGroup, m.deleteConsumer, m.protectRoute, m.deleteRoute})()
}

func pickRandom[T any](m *modelRun, choices []T) T { return choices[m.rnd.IntN(len(choices))] }

// chooseOrAddEntity returns the name of a random entity that matches. If there is none, it adds one and waits for
// the nodes to apply it.
func chooseOrAddEntity[T any](m *modelRun, entities map[string]T, matches func(string, T) bool, add func() string) string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(entities)), func(name string) bool { return !matches(name, entities[name]) })
	if len(names) > 0 {
		return pickRandom(m, names)
	}
	name := add()
	m.syncAndCheckNodes()
	return name
}

func (m *modelRun) addConsumer() string {
	name := m.newName("consumer")
	key := m.newName("key")
	m.logStep("add %s with %s", name, key)
	m.write(func(s *modelState) { s.consumers[name] = modelConsumer{key, true} },
		operation("PUT", "/consumers/"+name, object{}),
		operation("POST", "/consumers/"+name+"/key-auth", object{"key": key}),
		operation("POST", "/consumers/"+name+"/acls", object{"group": "members"}))
	return name
}

// aclMemberConsumer returns a consumer that has a key and belongs to the ACL group.
func (m *modelRun) aclMemberConsumer() (string, modelConsumer) {
	name := chooseOrAddEntity(m, m.state.consumers, func(name string, c modelConsumer) bool {
		return c.key != "" && c.member && name != m.reserved
	}, m.addConsumer)
	return name, m.state.consumers[name]
}

func (m *modelRun) deleteKey() { m.deleteKeyOf(m.aclMemberConsumer()) }

func (m *modelRun) deleteKeyOf(name string, c modelConsumer) {
	m.logStep("delete %s", c.key)
	m.write(func(s *modelState) { s.consumers[name] = modelConsumer{"", true} }, operation("DELETE", "/key-auths/"+c.key, nil))
}

func (m *modelRun) replaceKey() {
	name, c := m.aclMemberConsumer()
	key := m.newName("key")
	m.logStep("change %s to %s", c.key, key)
	m.write(func(s *modelState) { s.consumers[name] = modelConsumer{key, true} },
		operation("PATCH", "/consumers/"+name+"/key-auth/"+c.key, object{"key": key}))
}

func (m *modelRun) leaveGroup() {
	name, c := m.aclMemberConsumer()
	op := pickRandom(m, []object{
		operation("DELETE", "/consumers/"+name+"/acls/members", nil),
		operation("PATCH", "/consumers/"+name+"/acls/members", object{"group": "former"}),
	})
	m.logStep("take %s out of its group with %s", name, op["method"])
	m.write(func(s *modelState) { s.consumers[name] = modelConsumer{c.key, false} }, op)
}

func (m *modelRun) deleteConsumer() {
	name, _ := m.aclMemberConsumer()
	m.logStep("delete %s", name)
	m.write(func(s *modelState) { delete(s.consumers, name) }, operation("DELETE", "/consumers/"+name, nil))
}

// addRoute adds a route together with its plugin, if any. The plugin may fail to build: one node lacks
// turnstile, and the secret file of standard-webhooks does not exist yet.
func (m *modelRun) addRoute(plugin string) string {
	name := m.newName("route")
	m.logStep("add %s with plugin %q", name, plugin)
	operations := []object{addRoute(name)}
	switch plugin {
	case "":
	case "standard-webhooks":
		operations = append(operations, addPlugin(name, plugin, object{"secret_v1": secretReference(name)}))
	default:
		operations = append(operations, addPlugin(name, plugin, nil))
	}
	m.write(func(s *modelState) { s.routes[name] = modelRoute{plugin: plugin} }, operations...)
	return name
}

func (m *modelRun) routeWithPlugin(plugin string) (string, modelRoute) {
	name := chooseOrAddEntity(m, m.state.routes, func(name string, r modelRoute) bool { return r.plugin == plugin && name != m.state.marker },
		func() string { return m.addRoute(plugin) })
	return name, m.state.routes[name]
}

func (m *modelRun) protectRoute() {
	name, r := m.routeWithPlugin("")
	m.logStep("add key-auth to the open %s", name)
	r.plugin = "key-auth"
	m.write(func(s *modelState) { s.routes[name] = r }, addPlugin(name, r.plugin, nil))
}

// replacePlugin replaces a route's key-auth plugin with a plugin that one node lacks. On that node,
// deleting key-auth must not leave the route unprotected.
func (m *modelRun) replacePlugin() {
	name, r := m.routeWithPlugin("key-auth")
	r.plugin = "turnstile"
	change := func(s *modelState) { s.routes[name] = r }
	add, remove := addPlugin(name, r.plugin, nil), operation("DELETE", "/plugins/"+name+"-key-auth", nil)
	if m.rnd.IntN(2) == 0 {
		m.logStep("replace key-auth with turnstile on %s in one write", name)
		m.write(change, add, remove)
		return
	}
	m.logStep("add turnstile to %s, then delete its key-auth", name)
	m.write(change, add)
	m.write(change, remove)
}

func (m *modelRun) deleteRoute() {
	name := chooseOrAddEntity(m, m.state.routes, func(name string, _ modelRoute) bool { return name != m.state.marker },
		func() string { return m.addRoute("key-auth") })
	m.logStep("delete %s", name)
	m.write(func(s *modelState) { delete(s.routes, name) }, operation("DELETE", "/routes/"+name, nil))
}

// rotateSecret replaces the secret of a standard-webhooks plugin. If the secret is missing, it creates
// one first.
func (m *modelRun) rotateSecret() {
	name, r := m.routeWithPlugin("standard-webhooks")
	for rotated := false; !rotated; {
		rotated = r.secret != ""
		r.secret = m.newName("secret")
		m.logStep("write %s for %s", r.secret, name)
		m.state.routes[name] = r
		m.registerExpectedState(m.state)
		m.secrets.write(name, r.secret)
		m.checkWithoutWrite()
	}
}

// checkWithoutWrite waits until the connected nodes use the changed secrets, without making a
// configuration change.
func (m *modelRun) checkWithoutWrite() {
	for _, n := range m.connectedNodes() {
		m.checkAllowed(n)
	}
}

// writeCertificate writes a new certificate file and leaves the old key file, so that the two no longer
// match.
func (m *modelRun) writeCertificate(name string, c modelCertificate) modelCertificate {
	var cert string
	c.commonName = m.newName(name + "-")
	cert, c.pendingKey = selfSignedPEMPair(m.t, c.commonName)
	m.secrets.write(name+".crt", cert)
	return c
}

func (m *modelRun) addCertificate(matching bool) string {
	name := m.newName("cert")
	m.logStep("add %s, matching its key: %v", name, matching)
	c := m.writeCertificate(name, modelCertificate{})
	_, key := selfSignedPEMPair(m.t, "unrelated")
	if matching {
		key, c.pendingKey = c.pendingKey, ""
	}
	m.secrets.write(name+".key", key)
	r := m.write(func(*modelState) {}, operation("POST", "/certificates", vaultCertificate(name)))
	c.id, _ = r.list("results")[0]["body"].(map[string]any)["id"].(string)
	m.state.certificates[name] = c
	return name
}

func (m *modelRun) certificate(matching bool) (string, modelCertificate) {
	name := chooseOrAddEntity(m, m.state.certificates, func(_ string, c modelCertificate) bool { return matching == (c.pendingKey == "") },
		func() string { return m.addCertificate(matching) })
	return name, m.state.certificates[name]
}

func (m *modelRun) replaceCertificateOnly() {
	name, c := m.certificate(true)
	m.logStep("replace %s but not its key", name)
	m.state.certificates[name] = m.writeCertificate(name, c)
}

func (m *modelRun) repairCertificate() {
	name, c := m.certificate(false)
	m.logStep("write the key of %s", name)
	m.secrets.write(name+".key", c.pendingKey)
	c.pendingKey = ""
	m.state.certificates[name] = c
	m.checkWithoutWrite()
}

func (m *modelRun) deleteCertificate() {
	name, c := m.certificate(m.rnd.IntN(2) == 0)
	m.logStep("delete %s", name)
	m.write(func(s *modelState) { delete(s.certificates, name) }, operation("DELETE", "/certificates/"+c.id, nil))
	m.syncAndCheckNodes()
	for _, n := range m.connectedNodes() {
		if got := n.commonName(name + ".test"); got == c.commonName || got == n.lastGood[name] {
			m.t.Fatalf("%s still serves the deleted certificate %s", n.name, got)
		}
	}
}

// addClientCertificate adds a service, with a route, whose client certificate does not match its key.
func (m *modelRun) addClientCertificate() {
	name := m.newName("client")
	m.logStep("add the service %s with a mismatched client certificate", name)
	m.writeCertificate(name, modelCertificate{})
	_, key := selfSignedPEMPair(m.t, "unrelated")
	m.secrets.write(name+".key", key)
	id := fmt.Sprintf("00000000-0000-4000-8000-%012d", m.serial)
	m.write(func(*modelState) {},
		operation("PUT", "/certificates/"+id, vaultCertificate(name)),
		operation("PUT", "/services/"+name, object{"url": "https://" + deadAddress(), "client_certificate": object{"id": id}}),
		operation("POST", "/services/"+name+"/routes", object{"paths": []string{"/" + name}}))
}
