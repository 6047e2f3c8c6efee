// Package timing measures the steps of a request for a client that sends X-Kong-Request-Debug.
package timing

import (
	"crypto/subtle"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// The request and response headers of request debugging.
const (
	debugHeader       = "X-Kong-Request-Debug"
	debugHeaderToken  = debugHeader + "-Token"
	debugHeaderLog    = debugHeader + "-Log"
	debugHeaderOutput = debugHeader + "-Output"
)

// maxDebugOutputBytes limits the output header for remote clients, since intermediate proxies may reject
// larger headers.
const maxDebugOutputBytes = 2 << 10

// Tree is a tree of the time spent in each step of a request. It is nil unless request debugging is
// on; its methods then do nothing.
type Tree struct {
	root, current *node
	log           bool // the client also requested a log entry
	local         bool // the client is on a loopback address
}

// node is one step in a timing tree. Repeated steps accumulate in one node.
type node struct {
	name     string
	parent   *node
	children []*node
	start    time.Time
	total    time.Duration
}

// Start removes the debug headers from the request, and starts timing if the client is on a
// loopback address or sent the node's token. Otherwise it returns nil.
//
// It is not inlined, to keep the stacks of idle connections small. See forward.Call.pickPeer.
//
//go:noinline
func Start(x *pdk.Exchange, nodeToken string) *Tree {
	h := &x.Request.Header
	fields := h.Fields()
	found := false
	for i := range fields {
		if n := len(fields[i].Name); n >= len(debugHeader) && n <= len(debugHeaderToken) && pdk.EqualFold(fields[i].Name[:len(debugHeader)], debugHeader) {
			found = true
		}
	}
	if !found {
		return nil
	}

	filter := h.Get(debugHeader)
	token := h.Get(debugHeaderToken)
	log := h.Get(debugHeaderLog)
	for _, name := range []string{debugHeader, debugHeaderToken, debugHeaderLog} {
		h.Del(name)
	}

	if filter != "*" {
		return nil
	}
	local := x.Request.Client.Addr().Unmap().IsLoopback() && !x.Request.IsClientDisputed()
	if !local {
		validToken := nodeToken != "" && subtle.ConstantTimeCompare([]byte(token), []byte(nodeToken)) == 1
		if !validToken {
			return nil
		}
	}

	root := &node{}
	return &Tree{root: root, current: root, log: log == "true", local: local}
}

// BeginStep starts timing a step nested in the current one.
func (t *Tree) BeginStep(name string) {
	if t == nil {
		return
	}
	t.current = t.current.child(name)
	t.current.start = time.Now()
}

func (n *node) child(name string) *node {
	for _, b := range n.children {
		if b.name == name {
			return b
		}
	}
	b := &node{name: name, parent: n}
	n.children = append(n.children, b)
	return b
}

// EndStep stops timing the current step.
func (t *Tree) EndStep() {
	if t == nil {
		return
	}
	t.current.total += time.Since(t.current.start)
	t.current = t.current.parent
}

// BeginPlugin starts timing a plugin instance.
func (t *Tree) BeginPlugin(i *plan.Instance) {
	t.BeginStep("plugins")
	t.BeginStep(i.Plugin.Name)
	t.BeginStep(i.Entity.ID)
}

// EndPlugin stops timing the plugin instance.
func (t *Tree) EndPlugin() {
	t.EndStep()
	t.EndStep()
	t.EndStep()
}

// recordUpstream records the last attempt's time to first byte and, once the exchange is done, the time
// spent streaming the body. An attempt without a response is named after its failure, such as failed_tls.
func (t *Tree) recordUpstream(x *pdk.Exchange) {
	if len(x.Tries) == 0 || x.UpstreamFirst.IsZero() {
		return
	}
	up := t.root.child("upstream")
	if last := &x.Tries[len(x.Tries)-1]; last.Reason != "" && x.Source != pdk.SourceUpstream {
		up.total = x.UpstreamFirst.Sub(x.UpstreamSent)
		up.child("failed_" + last.Err).total = up.total
		return
	}
	first := up.child("time_to_first_byte")
	first.total = x.UpstreamFirst.Sub(x.UpstreamSent)
	up.total = first.total
	if !x.Done.IsZero() {
		body := up.child("streaming")
		body.total = x.Done.Sub(x.UpstreamFirst)
		up.total += body.total
	}
}

// AddHeader adds the timing tree to the response headers.
func (t *Tree) AddHeader(x *pdk.Exchange) {
	if t == nil {
		return
	}
	t.recordUpstream(x)
	out := t.toJSON(x)
	if len(out) >= maxDebugOutputBytes && !t.local {
		t.log = true
		out = `{"truncated":true,"request_id":"` + x.ID + `","message":"the output is too long for a header: see the log entry with this request_id"}`
	}
	x.Response.Header.Set(debugHeaderOutput, out)
}

// Log logs the timing tree if the client requested that or the tree was too large for a header.
func (t *Tree) Log(x *pdk.Exchange, log hclog.Logger) {
	if t != nil && t.log {
		t.recordUpstream(x)
		log.Info("[request-debug]", "request_id", strings.Clone(x.ID), "output", t.toJSON(x))
	}
}

// toJSON returns the tree as JSON, with times in milliseconds to two decimal places.
func (t *Tree) toJSON(x *pdk.Exchange) string {
	b := append([]byte(`{"request_id":"`), x.ID...)
	b = append(b, '"')
	if x.Workspace != "" {
		b = pdk.AppendQuoted(append(b, `,"workspace_id":`...), x.Workspace)
	}
	gatewayTime := time.Duration(0) // time spent in the gateway itself
	for _, n := range t.root.children {
		if n.name != "upstream" {
			gatewayTime += n.total
		}
	}
	b = appendMilliseconds(append(b, `,"total_time_without_upstream":`...), gatewayTime)
	return string(append(t.root.appendChildren(b), '}'))
}

func appendMilliseconds(b []byte, d time.Duration) []byte {
	return strconv.AppendFloat(b, float64(d/(10*time.Microsecond))/100, 'f', -1, 64)
}

func (n *node) appendChildren(b []byte) []byte {
	if len(n.children) == 0 {
		return b
	}
	b = append(b, `,"child":{`...)
	for i, c := range n.children {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(pdk.AppendQuoted(b, c.name), `:{"total_time":`...)
		b = appendMilliseconds(b, c.total)
		b = append(c.appendChildren(b), '}')
	}
	return append(b, '}')
}
