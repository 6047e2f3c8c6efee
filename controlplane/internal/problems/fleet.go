package problems

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/cluster"
	"github.com/sluice-gateway/sluice/controlplane/internal/hub"
	"github.com/sluice-gateway/sluice/shared/retry"
)

// maxLagSeconds allows for the moment in which every write leaves nodes behind.
const maxLagSeconds = 5

var heldOutcomes = map[string]string{
	"previous": "its previous version is in use", "omitted": "it is not in use",
	hub.OutcomeBlocking: "its requests get 503", hub.OutcomeUnsupported: "it needs an upgrade",
}

// checkFleet takes the rows of /clustering/data-planes. What several nodes report is one problem.
func (q *search) checkFleet(nodes []map[string]any, members []cluster.Member) {
	connected := slices.DeleteFunc(slices.Clone(nodes), func(row map[string]any) bool { return row["connected"] != true })
	for _, row := range nodes {
		q.found = append(q.found, nodeProblems(row, len(connected) == 0)...)
	}
	q.checkTargets(connected)
	q.checkHeldBack(connected)
	q.checkDependencies(connected, members)
	q.checkSharedLimits(connected)
}

func nodeProblems(row map[string]any, noneConnected bool) (found []*Problem) {
	node := Entity{Kind: kindNodes, ID: text(row, "id"), Name: text(row, "hostname")}
	lag, _ := row["lag_seconds"].(float64)
	switch state := hub.State(text(row, "state")); state {
	case hub.Applied:
	case hub.Away:
		seen, _ := row["last_seen"].(int64)
		if noneConnected || row["departed"] != true {
			found = append(found, nodeDisconnected.at(node, "last seen on %s", formatTime(time.Unix(seen, 0))).errorIf(noneConnected))
		}
	case hub.Syncing:
		if lag > maxLagSeconds {
			found = append(found, nodeLagging.at(node, "it is %.0f seconds behind", lag))
		}
	case hub.Refused, hub.Held, hub.Stalled:
		found = append(found, nodeStuck.at(node, "%s: %s", state, text(row, "reason")))
	}
	if expiry, ok := row["ssl_cert_expiry"].(int64); ok {
		v := validity{name: "ssl_cert", until: time.Unix(expiry, 0), notice: expiryNotice}
		for _, f := range v.findings(time.Now()) {
			found = append(found, f.check.at(node, "%s", f.message))
		}
	}
	return found
}

func (q *search) checkTargets(nodes []map[string]any) {
	reports := map[string][]*hub.UnhealthyTarget{}
	for _, row := range nodes {
		balancer, _ := row["balancer"].(hub.BalancerReport)
		for i := range balancer.UnhealthyTargets {
			t := &balancer.UnhealthyTargets[i]
			reports[t.Target] = append(reports[t.Target], t)
		}
	}
	for id, list := range reports {
		t := list[0]
		c := unhealthyTarget
		if t.Health == "DNS_ERROR" {
			c = unresolvedTarget
		}
		target := q.read(ref{"targets", id})
		q.add(c, ref{kindUpstreams, text(target, "upstream.id")}, "%s is down on %s since %s: %s",
			target["target"], plural(len(list), "data plane"), formatTime(time.Unix(t.Since, 0)), cmp.Or(t.Detail, t.Reason))
	}
}

func (q *search) checkHeldBack(nodes []map[string]any) {
	reports := map[ref][]map[string]any{}
	for _, row := range nodes {
		held, _ := row["held_back"].([]map[string]any)
		for _, e := range held {
			r := ref{text(e, "kind"), text(e, "id")}
			reports[r] = append(reports[r], e)
		}
	}
	for r, list := range reports {
		blocking := slices.IndexFunc(list, func(e map[string]any) bool { return e["outcome"] == hub.OutcomeBlocking })
		worst := list[max(0, blocking)]
		reason := text(worst, "message")
		if field := text(worst, "field"); field != "" {
			reason = field + ": " + reason
		}
		outcome := text(worst, "outcome")
		q.add(heldBack, r, "held back on %s, and %s: %s", plural(len(list), "data plane"), cmp.Or(heldOutcomes[outcome], outcome), reason).errorIf(blocking >= 0)
	}
}

func (q *search) checkDependencies(nodes []map[string]any, members []cluster.Member) {
	causes := map[string]string{}
	// "sluice start" reports a dependency as both planes, so the nodes are not counted.
	add := func(list []retry.Status) {
		for _, d := range list {
			if !d.Up {
				causes[d.Kind+" "+d.Name] = d.Cause
			}
		}
	}
	for _, row := range nodes {
		list, _ := row["dependencies"].([]retry.Status)
		add(list)
	}
	for i := range members {
		if members[i].Up() {
			add(members[i].Dependencies)
		}
	}
	for name, cause := range causes {
		q.found = append(q.found, dependencyDown.at(Entity{Kind: kindDependencies, ID: name, Name: name}, "the server is down or unreachable (%s)", cause))
	}
}

// checkSharedLimits reports the limiters that count the clients behind a proxy by that proxy's address.
func (q *search) checkSharedLimits(nodes []map[string]any) {
	reports := map[string]hub.LimitedProxy{}
	for _, row := range nodes {
		list, _ := row["limited_proxies"].([]hub.LimitedProxy)
		for _, l := range list {
			reports[l.Plugin] = l
		}
	}
	for id, l := range reports {
		r := ref{kindPlugins, id}
		plugin := q.read(r)
		by := cmp.Or(text(plugin, "config.limit_by"), text(plugin, "config.identifier"))
		fallsBackToIP := l.Anonymous && (by == "consumer" || by == "credential")
		if by == "ip" || fallsBackToIP {
			q.add(untrustedProxy, r, "it limits all clients behind %s as one, because the addresses that this proxy forwards are ignored", l.Address)
		}
	}
}
