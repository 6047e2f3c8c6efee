package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

const (
	companyNodes     = 3
	companyServices  = 150
	routesPerService = 10
	companyCustomers = 3000
	trialQuota       = 60
	monthlyQuota     = 1_000_000
	// A customer gives up on a request after customerTimeout, and expects a change of keys within keyDelay.
	customerTimeout = 10 * time.Second
	keyDelay        = 5 * time.Second
)

// company is the cluster of TestRecovery, with its customers and its automation.
type company struct {
	t                    *testing.T
	rnd                  *rand.Rand       // only for the test's goroutine
	db                   *managedPostgres // nil when the store is bbolt
	first                *cluster         // the first control plane
	controlPlanes, nodes []*member
	targets              []object
	// readTimeout is that of every service. Each deployment changes it.
	readTimeout int

	names, adminCalls, signUps, sent, failed atomic.Int64
	firstFailure                             atomic.Pointer[error]
}

// member is a control plane or node behind a load balancer.
type member struct {
	*program
	prefix string
	// api is the Admin API or the proxy.
	api, status *client
	// balancer guards inService. Each request holds it for reading, so that leaving the service drains them.
	balancer  sync.RWMutex
	inService bool
}

func startCompany(t *testing.T, rnd *rand.Rand, onPostgres bool) *company {
	t.Helper()
	c := &company{t: t, rnd: rnd, readTimeout: 60_000}
	for range 2 {
		c.targets = append(c.targets, object{"target": newEcho(t, "up").Listener.Addr().String()})
	}

	var planes []*cluster
	if onPostgres {
		c.db = newManagedPostgres(t)
		planes = []*cluster{newCluster(t, 0, "--store_url", c.db.url), newCluster(t, 0, "--store_url", c.db.url)}
	} else {
		planes = []*cluster{newCluster(t, 0)}
	}
	c.first = planes[0]

	var addresses []string
	for _, p := range planes {
		addresses = append(addresses, p.clusterAddress)
		c.controlPlanes = append(c.controlPlanes, &member{program: p.control, prefix: p.prefix, api: p.client, status: &client{t: t, base: p.status}})
	}

	var customers []object
	for i := range companyCustomers + 1 { // the last one is audited
		customers = append(customers, object{"username": fmt.Sprint("c", i), "keyauth_credentials": []object{{"key": fmt.Sprint("key-", i)}}})
	}
	c.first.must("POST", "/config", string(c.document(customers)), 201)

	identity := append(c.copyCertificate(), "--cluster_control_plane", strings.Join(addresses, ","))
	for range companyNodes {
		n := c.first.newNodeWithIdentity(identity, "--proxy_access_log=off")
		n.copyPrefixTemplate()
		n.start()
		c.nodes = append(c.nodes, &member{program: n.program, prefix: n.prefix, api: n.client, status: n.status})
	}

	for _, m := range c.members() {
		m.enterService()
	}
	c.useEveryKey()
	c.startLoad()
	return c
}

// copyCertificate returns the flags for a copy of the cluster certificate, which outlasts the control plane's disk.
func (c *company) copyCertificate() []string {
	flags := c.first.certificateFlags()
	dir := c.t.TempDir()
	for i := 1; i < len(flags); i += 2 {
		data, err := os.ReadFile(flags[i])
		flags[i] = filepath.Join(dir, filepath.Base(flags[i]))
		if err := errors.Join(err, os.WriteFile(flags[i], data, 0o600)); err != nil {
			c.t.Fatal(err)
		}
	}
	return flags
}

// document returns the declarative configuration.
func (c *company) document(customers []object) []byte {
	services := []object{{
		"name": "trial", "host": "pool", "routes": []object{{"name": "trial", "paths": []string{"/trial"}}},
		"plugins": []object{{"name": "rate-limiting", "config": object{"policy": "cluster", "year": trialQuota}}},
	}}
	for s := range companyServices {
		var routes []object
		for r := range routesPerService {
			routes = append(routes, object{"name": fmt.Sprintf("s%d-r%d", s, r), "paths": []string{companyPath(s, r)}})
		}
		services = append(services, object{"name": fmt.Sprint("s", s), "host": "pool", "read_timeout": c.readTimeout, "routes": routes})
	}
	document := object{
		"_format_version": "3.0", "services": services, "upstreams": []object{{"name": "pool", "targets": c.targets}},
		"plugins": []object{
			{"name": "key-auth"},
			{"name": "prometheus"},
			{"name": "rate-limiting", "config": object{"policy": "cluster", "day": 100_000, "month": monthlyQuota}},
		},
	}
	if customers != nil {
		document["consumers"] = customers
	}
	text, err := json.Marshal(document)
	if err != nil {
		c.t.Fatal(err)
	}
	return text
}

func companyPath(service, route int) string { return fmt.Sprintf("/s%d/r%d/", service, route) }

func (c *company) members() []*member { return slices.Concat(c.nodes, c.controlPlanes) }

func (c *company) anyOf(members []*member) *member { return members[c.rnd.IntN(len(members))] }

// useEveryKey has each customer call each node once, so that each node has every counter.
func (c *company) useEveryKey() {
	const clientsPerNode = 4
	var clients sync.WaitGroup
	for _, n := range c.nodes {
		for first := range clientsPerNode {
			clients.Go(func() {
				for customer := first; customer < companyCustomers && c.failed.Load() == 0; customer += clientsPerNode {
					c.callAsCustomer(n, customer, companyPath(0, 0))
				}
			})
		}
	}
	clients.Wait()
}

// startLoad sends each node about 50 requests a second, and signs up and revokes a customer each second. Like real
// automation, that ignores errors. It ends with the test's context, before any process does.
func (c *company) startLoad() {
	ctx := c.t.Context()
	var load sync.WaitGroup
	c.t.Cleanup(load.Wait)
	for _, n := range c.nodes {
		goSeeded(&load, c.rnd, func(rnd *rand.Rand) {
			for ctx.Err() == nil {
				c.callAsCustomer(n, rnd.IntN(companyCustomers), companyPath(rnd.IntN(companyServices), rnd.IntN(routesPerService)))
				sleepContext(ctx, 20*time.Millisecond)
			}
		})
	}
	load.Go(func() {
		for ctx.Err() == nil {
			name := c.newCustomerName()
			_ = c.signUp(name)
			sleepContext(ctx, time.Second/2)
			_ = c.callAdmin("DELETE", "/consumers/"+name, nil, 204)
			sleepContext(ctx, time.Second/2)
		}
	})
}

// callAsCustomer sends a request if the node is in service, and records a failure. It reports whether the
// request was served.
func (c *company) callAsCustomer(n *member, customer int, path string) (served bool) {
	n.balancer.RLock()
	defer n.balancer.RUnlock()
	if !n.inService {
		return false
	}
	began := time.Now()
	err := n.api.try("GET", path, nil, headers{"apikey", fmt.Sprint("key-", customer)}).checkStatus(200)
	if err == nil && time.Since(began) > customerTimeout {
		err = fmt.Errorf("GET %s: no response within %v", path, customerTimeout)
	}
	c.sent.Add(1)
	if err != nil {
		c.firstFailure.CompareAndSwap(nil, &err)
		c.failed.Add(1)
	}
	return err == nil
}

// callAdmin sends a request to the next control plane that is in service and ready.
func (c *company) callAdmin(method, path string, body any, wantStatus int) error {
	next := int(c.adminCalls.Add(1))
	for i := range c.controlPlanes {
		m := c.controlPlanes[(next+i)%len(c.controlPlanes)]
		if m.isInService() && m.checkReady() == nil {
			return m.api.try(method, path, body).checkStatus(wantStatus)
		}
	}
	return errors.New("no control plane is ready")
}

func (c *company) newCustomerName() string { return fmt.Sprint("new-", c.names.Add(1)) }

// signUp creates a consumer whose key is its name.
func (c *company) signUp(name string) error {
	if err := c.callAdmin("POST", "/consumers", object{"username": name}, 201); err != nil {
		return err
	}
	if err := c.callAdmin("POST", "/consumers/"+name+"/key-auth", object{"key": name}, 201); err != nil {
		return err
	}
	c.signUps.Add(1)
	return nil
}

// awaitSignUps waits for three more sign-ups, and so for two revocations.
func (c *company) awaitSignUps() {
	want := c.signUps.Load() + 3
	awaitEqual(c.t, "three more sign-ups", true, func() any { return c.signUps.Load() >= want })
}

func (c *company) awaitOnEveryNode(key string, status int) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), keyDelay)
	defer cancel()
	return process.Poll(ctx, func() (err error) {
		for _, n := range c.nodes {
			err = errors.Join(err, n.api.try("GET", companyPath(0, 0), nil, headers{"apikey", key}).checkStatus(status))
		}
		return err
	})
}

func (m *member) checkReady() error {
	return m.status.try("GET", "/status/ready", nil).checkStatus(200)
}

func (m *member) isInService() bool {
	m.balancer.RLock()
	defer m.balancer.RUnlock()
	return m.inService
}

func (m *member) setInService(inService bool) {
	m.balancer.Lock()
	defer m.balancer.Unlock()
	m.inService = inService
}

func (m *member) leaveService() { m.setInService(false) }

func (m *member) enterService() {
	m.t.Helper()
	eventually(m.t, recoveryTime, m.checkReady, m.program)
	m.setInService(true)
}

// restart takes the member out of service, ends its process with end, and brings it back.
func (m *member) restart(end func(*member)) {
	m.t.Helper()
	m.leaveService()
	end(m)
	m.start()
	m.enterService()
}

func (m *member) stopAndLoseDisk() {
	m.stop()
	m.loseDisk()
}

func (m *member) loseDisk() {
	if err := os.RemoveAll(m.prefix); err != nil {
		m.t.Fatal(err)
	}
}
