package kit

import (
	"slices"
	"strings"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	// maxSubscriptions bounds the event handlers of a worker.
	maxSubscriptions = 4096
	// maxEvents bounds the number of undelivered events, and maxEventSize the size of each in bytes.
	maxEvents    = 4096
	maxEventSize = 256 << 10
)

// subscription is a handler registered with kong.worker_events.register. An empty source or name
// matches any.
type subscription struct {
	origin
	source, name string
	fn           *glua.LFunction
}

type event struct {
	source, name, workspace string
	sender                  int
	// data builds the payload in the receiving VM.
	data func(c call) glua.LValue
	// onlyVM restricts delivery to one VM; nil means all VMs.
	onlyVM *lua.VM
}

func eventMethods() map[string]method {
	return map[string]method{
		"register": registerEventHandler, "register_weak": registerEventHandler,
		"unregister": func(c call) int {
			w := workerOf(lua.RunOf(c.LState))
			removed := c.subscriptionArgs()
			before := len(w.subscriptions)
			w.subscriptions = slices.DeleteFunc(slices.Clone(w.subscriptions), func(s subscription) bool {
				return slices.ContainsFunc(removed, func(g subscription) bool { return g.fn == s.fn && g.source == s.source && g.name == s.name })
			})
			return c.pushBool(len(w.subscriptions) < before)
		},
		// A true fourth argument restricts the event to one worker.
		"post":       func(c call) int { return c.postEvent(c.ToBool(4)) },
		"post_local": func(c call) int { return c.postEvent(true) },
		"poll":       func(c call) int { return c.pushString("done") },
	}
}

// clusterEventMethods returns the methods of kong.cluster_events. They do nothing, as on a Kong data
// plane, because Kong sends cluster events through its database.
func clusterEventMethods() map[string]method {
	accept := func(c call) int { return c.pushBool(true) }
	return map[string]method{"subscribe": accept, "broadcast": accept}
}

// subscriptionArgs parses the Lua arguments of register and unregister: a handler, a source and any
// number of event names.
func (c call) subscriptionArgs() (list []subscription) {
	for i := 3; i <= max(c.GetTop(), 3); i++ {
		list = append(list, subscription{c.s.origin(), strings.Trim(c.ToString(2), "*"), strings.Trim(c.ToString(i), "*"), c.CheckFunction(1)})
	}
	return list
}

func registerEventHandler(c call) int {
	c.refuseIfUploaded("event handlers")
	w := workerOf(lua.RunOf(c.LState))
	if len(w.subscriptions) >= maxSubscriptions {
		c.errorf("too many event handlers: the limit is %d", maxSubscriptions)
	}
	c.k.subscribed.Store(true)
	w.subscriptions = append(w.subscriptions, c.subscriptionArgs()...)
	return c.pushBool(true)
}

func (c call) postEvent(local bool) int {
	m := lua.RunOf(c.LState).Machine()
	k := c.k
	data, size := c.copyOutOfVM(c.Get(3))
	if data == nil || size > maxEventSize {
		return c.fail("the event's data is too large or cannot be serialized")
	}
	e := event{source: c.CheckString(1), name: c.CheckString(2), workspace: c.s.origin().workspace, sender: m.ID}
	e.data = func(c call) glua.LValue { return c.copyIntoVM(data) }
	if local {
		e.onlyVM = m
	}
	select {
	case k.eventQueue() <- e:
		return c.pushBool(true)
	default:
		return c.fail("queue overflow")
	}
}

// startEvents starts the goroutine that delivers posted events in order.
func (k *kit) startEvents() chan<- event {
	queue := make(chan event, maxEvents)
	k.background.start(func() {
		for {
			select {
			case e := <-queue:
				k.deliverEvents(e)
			case <-k.background.exiting:
				return
			}
		}
	})
	return queue
}

// deliverEvents calls the matching handlers for each event. Sandboxed code receives only events of its own
// workspace.
func (k *kit) deliverEvents(events ...event) {
	for id := range k.pool.Size() {
		var subscriptions []subscription
		m, _ := k.pool.Run(k.pool.Machine(id), nil, func(r *lua.Run) error {
			k.startWorker(r)
			subscriptions = workerOf(r).subscriptions
			return nil
		})

		for _, e := range events {
			for _, sub := range subscriptions {
				if !sub.matches(e) || (e.onlyVM != nil && e.onlyVM != m) {
					continue
				}
				s := origin{sub.scope, sub.installed, e.workspace}.newSession("timer")
				_, _ = k.pool.Run(m, s, k.requestlessRun(s, func(l *glua.LState) { // requestlessRun logs errors
					callLuaFunction(l, sub.fn, e.data(call{l, s, k}), glua.LString(e.name), glua.LString(e.source), glua.LNumber(e.sender))
				}))
			}
		}
	}
}

func (s subscription) matches(e event) bool {
	sourceMatches := s.source == "" || s.source == e.source
	nameMatches := s.name == "" || s.name == e.name
	visible := s.installed || s.workspace == e.workspace
	return sourceMatches && nameMatches && visible
}

// deliverChange delivers the events that Kong posts for a changed entity.
func (k *kit) deliverChange(change Change, cacheKeys []string) {
	kind := change.Def.Kind()
	operation := "update"
	payload := schema.Object{"schema": schema.Object{"name": kind}, "entity": change.New}
	switch {
	case change.Old == nil:
		operation = "create"
	case change.New == nil:
		operation = "delete"
		payload["entity"] = change.Old
	default:
		payload["old_entity"] = change.Old
	}
	payload["operation"] = operation

	data := func(c call) glua.LValue {
		t := c.CreateTable(0, len(payload))
		for name, member := range payload {
			t.RawSetString(name, c.entityValue(member))
		}
		return t
	}

	events := []event{
		{source: "dao:crud", name: operation, data: data},
		{source: "crud", name: kind, data: data},
		{source: "crud", name: kind + ":" + operation, data: data},
	}

	channel := "mlcache:invalidations:kong_db_cache"
	if slices.Contains([]string{"certificates", "plugins", "routes", "services", "snis", "targets", "upstreams"}, kind) {
		channel = "mlcache:invalidations:kong_core_db_cache"
	}
	for _, key := range cacheKeys {
		events = append(events, event{source: "mlcache", name: channel, data: func(call) glua.LValue { return glua.LString(key) }})
	}

	for i := range events {
		events[i].workspace = change.Workspace
	}
	k.deliverEvents(events...)
}
