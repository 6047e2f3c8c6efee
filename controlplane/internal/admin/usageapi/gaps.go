package usageapi

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

const (
	// maxNamedNodes bounds the nodes that a message names.
	maxNamedNodes = 5
	// maxDelay is far more than a count takes to arrive from a node that does not report it as stuck.
	maxDelay = 10 * time.Minute
)

// gap is a node whose counts the ledger may lack.
type gap struct {
	node, hostname string
	// requests is 0 if their number is unknown.
	requests uint64
	cause    string
}

// describeGaps returns text such as "undelivered requests: 12; data plane a (ID): CAUSE". Only a caller who may
// read the data planes gets their names.
func describeGaps(c *rest.Call, gaps []gap) string {
	var requests uint64
	var clauses []string
	for _, g := range gaps {
		requests += g.requests
		clause := "a data plane: " + g.cause
		switch {
		case g.node == "":
			clause = g.cause
		case c.CanReadDataPlanes():
			clause = fmt.Sprintf("data plane %s (%s): %s", g.hostname, g.node, g.cause)
		}
		if !slices.Contains(clauses, clause) {
			clauses = append(clauses, clause)
		}
	}

	if more := len(clauses) - maxNamedNodes; more > 0 {
		clauses = append(clauses[:maxNamedNodes], fmt.Sprintf("and %d more", more))
	}
	if requests > 0 && visibilityOf(c).showsAllCounts() {
		clauses = slices.Insert(clauses, 0, fmt.Sprintf("undelivered requests: %d", requests))
	}
	return strings.Join(clauses, "; ")
}

// warnOfGaps adds a warning header if there are gaps, and returns its text or "".
func warnOfGaps(c *rest.Call, gaps []gap) string {
	if len(gaps) == 0 {
		return ""
	}
	text := "usage may be incomplete: " + describeGaps(c, gaps)
	c.Warn(text)
	return text
}

// knownGaps returns the gaps in the days of a query that show without asking any node.
func (a *api) knownGaps(c *rest.Call, q usage.Query) (gaps []gap) {
	nodes := a.o.Fleet.Nodes()
	for _, n := range nodes {
		stuck := n.Report.StuckUsage
		if !n.Connected() || stuck == nil || usage.Day(stuck.FirstDay) > q.To {
			continue
		}
		g := gap{node: n.ID, hostname: n.Hostname, cause: stuck.Error}
		if c.CanReadDataPlanes() { // they are those of all workspaces
			g.requests = stuck.Requests
		}
		gaps = append(gaps, g)
	}

	if cause := a.ledgerFailure(q); cause != "" && len(gaps) == 0 { // no heartbeat has said so yet
		gaps = append(gaps, gap{cause: cause})
	}
	return append(gaps, missingNodes(nodes, q)...)
}

// missingNodes returns the nodes that have vanished, perhaps with counts of a query's days.
func missingNodes(nodes []*nodelist.NodeInfo, q usage.Query) (gaps []gap) {
	for _, n := range nodes {
		if n.Missing && mayHold(n, q) {
			gaps = append(gaps, gap{node: n.ID, hostname: n.Hostname, cause: "it is disconnected"})
		}
	}
	return gaps
}

// mayHold reports whether a node's last heartbeat leaves open that it holds counts of a query's days.
func mayHold(n *nodelist.NodeInfo, q usage.Query) bool {
	if stuck := n.Report.StuckUsage; stuck != nil && usage.Day(stuck.FirstDay) <= q.To {
		return true
	}
	return !hadEnded(q, n.LastSeen)
}

// hadEnded reports whether the counts of a query's days had had their time to arrive.
func hadEnded(q usage.Query, at time.Time) bool { return usage.DayOf(at.Add(-maxDelay).Unix()) > q.To }

// ledgerFailure returns why this control plane fails to store counts that may be of a query's days, or "".
func (a *api) ledgerFailure(q usage.Query) string {
	failure := a.o.Failures.Earliest()
	if failure == nil || failure.FirstDay > q.To {
		return ""
	}
	return usage.DescribeWriteError(failure.Err)
}
