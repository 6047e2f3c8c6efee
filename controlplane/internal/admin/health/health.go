// Package health collects the health of upstream targets from the data planes and merges it into
// the form of Kong's /upstreams/{id}/health. The worst state that a connected node reports wins.
package health

import (
	"context"
	"encoding/json"

	"github.com/sluice-gateway/sluice/controlplane/internal/hub"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// commandTarget is the target of commands about the targets of upstreams, and
// commandName asks for the health of an upstream's targets. Its arguments are
// arguments, its result is a map from the id of a target to a targetHealth.
const (
	commandTarget = "balancer"
	commandName   = "health"
)

// arguments are those of commandName.
type arguments struct {
	Upstream string `json:"upstream"`
}

// targetHealth is how one node sees a target.
type targetHealth struct {
	// Health is HEALTHY, UNHEALTHY, DNS_ERROR or HEALTHCHECKS_OFF.
	Health    string          `json:"health"`
	Addresses []addressHealth `json:"addresses"`
	// DNS is the type of the records that the addresses are of.
	DNS string `json:"dns"`
	lastChange
}

// lastChange says when a health has changed last, in seconds since 1970, 0 for never, and
// what has changed it: traffic, checks, outlier detection, names or by hand.
type lastChange struct {
	Since  int64  `json:"since"`
	Why    string `json:"why"`
	Detail string `json:"detail"`
}

// addTo adds what is known to an object.
func (c lastChange) addTo(o schema.Object) schema.Object {
	if c.Why != "" {
		o["since"], o["why"] = c.Since, c.Why
		if c.Detail != "" {
			o["detail"] = c.Detail
		}
	}
	return o
}

// addressHealth is how one node sees an address of a target.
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

// severity orders health: what one node finds wrong is shown, although others do not.
var severity = map[string]int{notChecked: 0, healthy: 1, notResolved: 2, unhealthy: 3}

// Report is what the nodes say about the targets of an upstream.
type Report struct {
	// merged holds by id of a target the worst that a node says of it.
	merged map[string]targetHealth
	// nodes hold the same by id of a node, and names their hostnames.
	nodes map[string]map[string]targetHealth
	names map[string]string
	// reported are nodes that did not answer now: what they have told before counts.
	reported map[string]bool
}

// Fleet reaches the data planes.
type Fleet interface {
	Broadcast(ctx context.Context, target, name string, arguments any) []pdk.NodeReply
	Nodes() []map[string]any
}

// Collect queries all data planes until ctx ends. For those that do not respond it uses their last report.
func Collect(ctx context.Context, fleet Fleet, upstream string) Report {
	out := Report{merged: map[string]targetHealth{}, nodes: map[string]map[string]targetHealth{}, names: map[string]string{}, reported: map[string]bool{}}
	for _, reply := range fleet.Broadcast(ctx, commandTarget, commandName, arguments{upstream}) {
		var result map[string]targetHealth
		if reply.Err != nil || json.Unmarshal(reply.Result, &result) != nil {
			continue
		}
		out.nodes[reply.NodeID], out.names[reply.NodeID] = result, reply.Hostname
		for id, h := range result {
			if known, ok := out.merged[id]; !ok || severity[h.Health] > severity[known.Health] {
				out.merged[id] = h
			}
		}
	}
	addLastReports(fleet, upstream, &out)
	return out
}

// addLastReports adds what nodes that have not answered said in their last reports. Nodes that
// are away count for themselves, but not for the merged health.
func addLastReports(fleet Fleet, upstream string, out *Report) {
	for _, row := range fleet.Nodes() {
		id, _ := row["id"].(string)
		report, ok := row["balancer"].(hub.BalancerReport)
		if _, answered := out.nodes[id]; answered && !out.reported[id] || !ok {
			continue
		}
		for _, t := range report.Troubles {
			if t.Upstream != upstream {
				continue
			}
			h := targetHealth{Health: t.Health, Addresses: []addressHealth{}, lastChange: lastChange{t.Since, t.Why, t.Detail}}
			if out.nodes[id] == nil {
				out.nodes[id] = map[string]targetHealth{}
				out.names[id], _ = row["hostname"].(string)
				out.reported[id] = true
			}
			out.nodes[id][t.Target] = h
			if row["connected"] == true && severity[h.Health] > severity[out.merged[t.Target].Health] {
				h.Addresses = out.merged[t.Target].Addresses
				out.merged[t.Target] = h
			}
		}
	}
}
