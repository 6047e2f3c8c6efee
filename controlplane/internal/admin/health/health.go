// Package health collects the health of upstream targets from the data planes and merges it into
// the form of Kong's /upstreams/{id}/health. The worst state that a connected node reports wins.
package health

import (
	"context"
	"encoding/json"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// commandTarget and commandName identify the command that queries the health of an upstream's targets.
// It takes commandArguments and returns a map from target id to targetHealth.
const (
	commandTarget = "balancer"
	commandName   = "health"
)

type commandArguments struct {
	Upstream string `json:"upstream"`
}

// targetHealth is the health of a target on one node.
type targetHealth struct {
	// Health is HEALTHY, UNHEALTHY, DNS_ERROR or HEALTHCHECKS_OFF.
	Health    string          `json:"health"`
	Addresses []addressHealth `json:"addresses"`
	// DNS is the type of the DNS records that the addresses came from.
	DNS string `json:"dns"`
	// Tries is nil if there were none in the last 5 minutes, and for older nodes.
	Tries *tries `json:"tries"`
	lastChange
}

// tries counts a node's recent tries of a target. FailingSince is the Unix time since which the target has not
// responded, or 0.
type tries struct {
	Total        int64  `json:"total"`
	Failed       int64  `json:"failed"`
	FailingSince int64  `json:"failing_since"`
	Error        string `json:"error"`
}

func (t *tries) render() schema.Object {
	o := schema.Object{"total": t.Total, "failed": t.Failed}
	if t.FailingSince != 0 {
		o["failing_since"] = t.FailingSince
		o["error"] = t.Error
	}
	return o
}

// lastChange records when the health last changed (Unix seconds, 0 for never) and the cause: traffic,
// health checks, outlier detection, DNS or a manual mark.
type lastChange struct {
	Since  int64  `json:"since"`
	Why    string `json:"why"`
	Detail string `json:"detail"`
}

// addTo adds the fields that are set to o.
func (c lastChange) addTo(o schema.Object) schema.Object {
	if c.Why != "" {
		o["since"] = c.Since
		o["why"] = c.Why
		if c.Detail != "" {
			o["detail"] = c.Detail
		}
	}
	return o
}

// addressHealth is the health of one address of a target on one node.
type addressHealth struct {
	IP     string `json:"ip"`
	Port   int    `json:"port"`
	Health string `json:"health"`
	Weight int    `json:"weight"`
	lastChange
}

// Health of targets and addresses.
const (
	healthy     = "HEALTHY"
	unhealthy   = "UNHEALTHY"
	notResolved = "DNS_ERROR"
	notChecked  = "HEALTHCHECKS_OFF"
)

// severity ranks health states for merging: the highest one on any node wins.
var severity = map[string]int{notChecked: 0, healthy: 1, notResolved: 2, unhealthy: 3}

// Report holds the health of an upstream's targets on all nodes.
type Report struct {
	// merged maps a target id to its worst health on any node.
	merged map[string]targetHealth
	// nodes maps a node id to the health of its targets.
	// hostnames maps a node id to its hostname.
	nodes     map[string]map[string]targetHealth
	hostnames map[string]string
	// fromLastReport holds the ids of the nodes that did not reply. Their last periodic report is used
	// instead.
	fromLastReport map[string]bool
}

// Fleet provides access to the data planes.
type Fleet interface {
	Broadcast(ctx context.Context, target, name string, arguments any) []pdk.NodeReply
	Nodes() []*nodelist.NodeInfo
}

// Collect queries all data planes until ctx ends. For those that do not respond it uses their last report.
func Collect(ctx context.Context, fleet Fleet, upstream string) Report {
	out := Report{
		merged:         map[string]targetHealth{},
		nodes:          map[string]map[string]targetHealth{},
		hostnames:      map[string]string{},
		fromLastReport: map[string]bool{},
	}

	for _, reply := range fleet.Broadcast(ctx, commandTarget, commandName, commandArguments{upstream}) {
		if reply.Err != nil {
			continue
		}
		var result map[string]targetHealth
		if err := json.Unmarshal(reply.Result, &result); err != nil {
			continue
		}
		out.hostnames[reply.NodeID] = reply.Hostname
		out.nodes[reply.NodeID] = result
		for id, h := range result {
			if known, ok := out.merged[id]; !ok || severity[h.Health] > severity[known.Health] {
				out.merged[id] = h
			}
		}
	}

	addLastReports(fleet, upstream, &out)
	return out
}

// addLastReports adds the last reports of the nodes that did not reply. Disconnected nodes are listed
// but do not affect the merged health.
func addLastReports(fleet Fleet, upstream string, out *Report) {
	for _, n := range fleet.Nodes() {
		id := n.ID
		if _, answered := out.nodes[id]; answered {
			continue
		}

		for _, t := range n.UnhealthyTargets() {
			if t.Upstream != upstream {
				continue
			}

			h := targetHealth{Health: t.Health, Addresses: []addressHealth{}, lastChange: lastChange{t.Since, t.Reason, t.Detail}}
			if out.nodes[id] == nil {
				out.nodes[id] = map[string]targetHealth{}
				out.hostnames[id] = n.Hostname
				out.fromLastReport[id] = true
			}

			out.nodes[id][t.Target] = h
			if n.Connected() && severity[h.Health] > severity[out.merged[t.Target].Health] {
				h.Addresses = out.merged[t.Target].Addresses
				out.merged[t.Target] = h
			}
		}
	}
}
