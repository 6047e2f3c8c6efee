package usageapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/dial/retry"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	commandDeliver = "deliver-usage"
	// deliverTimeout bounds the wait for one command. A node responds within 5 seconds.
	deliverTimeout = 10 * time.Second
	// collectTimeout bounds the wait for nodes that keep making progress.
	collectTimeout = time.Minute
	// A node that is busy or has reconnected is asked again up to maxRetries times.
	maxRetries = 10
	retryPause = 200 * time.Millisecond
)

// deliverQuery is the arguments of commandDeliver.
type deliverQuery struct {
	Workspace uuid.UUID `json:"workspace"`
	From      usage.Day `json:"from"`
	To        usage.Day `json:"to"`
	// Through repeats that of the node's last reply, so that the node does not chase new requests.
	Through uint64 `json:"through"`
}

// heldUsage is the reply to commandDeliver: the selected requests that the node still holds. Without an Error, it
// is making progress.
type heldUsage struct {
	Requests uint64 `json:"requests"`
	Error    string `json:"error"`
	Through  uint64 `json:"through"`
}

// delivery is the outcome of commandDeliver at one node. Without a NodeID, it is that of all other control planes.
type delivery struct {
	pdk.NodeReply
	held heldUsage
}

// collect makes the connected nodes deliver their counts of a query, and returns an error if the ledger may still
// lack some. It warns of the nodes that cannot be asked.
func (a *api) collect(c *rest.Call, q usage.Query) error {
	head, err := a.o.Store.Position()
	if err != nil {
		return a.unavailable(err)
	}
	deliveries := a.askToDeliver(c.Ctx, deliverQuery{Workspace: q.Workspace, From: q.From, To: q.To})
	nodes := a.o.Fleet.Nodes()

	var lacking, doubtful []gap
	for _, d := range deliveries {
		note := func(cause string) gap { return gap{d.NodeID, d.Hostname, d.held.Requests, cause} }
		n := findNode(nodes, d.NodeID)
		switch {
		case d.Err == nil && d.held.Requests == 0: // the ledger has all
		case n != nil && n.Position.HasEntities() && n.Position.Lineage != head.Lineage: // its counts are not for this ledger
			doubtful = append(doubtful, gap{node: d.NodeID, hostname: d.Hostname, cause: "it serves another store"})
		case d.held.Requests > 0:
			lacking = append(lacking, note(cmp.Or(d.held.Error, "it is still delivering")))
		case n != nil && !mayHold(n, q), n == nil && noneMayHold(nodes, q): // the period was over before the fault
		case errors.Is(d.Err, context.DeadlineExceeded):
			lacking = append(lacking, note("it does not respond"))
		default:
			lacking = append(lacking, note(d.Err.Error()))
		}
	}

	if len(lacking) > 0 {
		return rest.NewError(http.StatusServiceUnavailable, "the export would be incomplete: "+describeGaps(c, lacking))
	}
	warnOfGaps(c, append(doubtful, missingNodes(nodes, q)...))
	return nil
}

// findNode returns the node with an ID, or nil.
func findNode(nodes []*nodelist.NodeInfo, id string) *nodelist.NodeInfo {
	if i := slices.IndexFunc(nodes, func(n *nodelist.NodeInfo) bool { return n.ID == id }); i >= 0 {
		return nodes[i]
	}
	return nil
}

// noneMayHold reports whether the heartbeats show that all counts of a query's days have arrived.
func noneMayHold(nodes []*nodelist.NodeInfo, q usage.Query) bool {
	isDoubtful := func(n *nodelist.NodeInfo) bool { return (n.Connected() || n.Missing) && mayHold(n, q) }
	return hadEnded(q, time.Now()) && !slices.ContainsFunc(nodes, isDoubtful)
}

func (a *api) askToDeliver(ctx context.Context, query deliverQuery) []delivery {
	ctx, cancel := context.WithTimeout(ctx, collectTimeout)
	defer cancel()
	a.awaitReturningNodes(ctx)

	round, endRound := context.WithTimeout(ctx, deliverTimeout)
	defer endRound()
	replies := a.o.Fleet.Broadcast(round, "node", commandDeliver, query)

	deliveries := make([]delivery, len(replies))
	var work sync.WaitGroup
	for i, reply := range replies {
		work.Go(func() { deliveries[i] = a.followDelivery(ctx, reply, query) })
	}
	work.Wait()
	return deliveries
}

// followDelivery repeats the command for as long as a node makes progress. A node that has left holds nothing.
func (a *api) followDelivery(ctx context.Context, first pdk.NodeReply, query deliverQuery) delivery {
	d := delivery{NodeReply: first}
	for retries := 0; ; {
		switch {
		case d.Err == nil:
			d.held = heldUsage{}
			d.Err = json.Unmarshal(d.Result, &d.held)
			if d.Err != nil || d.held.Requests == 0 || d.held.Error != "" {
				return d
			}
			query.Through = d.held.Through
		case errors.Is(d.Err, context.DeadlineExceeded), d.NodeID == "", retries == maxRetries:
			return d
		default:
			retries++
			retry.Sleep(ctx, retryPause)
			a.awaitReturningNodes(ctx)
			if n := findNode(a.o.Fleet.Nodes(), d.NodeID); n == nil || !n.Connected() {
				return delivery{}
			}
		}

		round, endRound := context.WithTimeout(ctx, deliverTimeout)
		d.Result, d.Err = a.o.Fleet.Command(round, d.NodeID, "node", commandDeliver, query)
		endRound()
	}
}

// awaitReturningNodes waits for the nodes that are expected back after a restart or a broken connection.
func (a *api) awaitReturningNodes(ctx context.Context) {
	isReturning := func(n *nodelist.NodeInfo) bool {
		hasJustVanished := n.Missing && n.Silence < nodeTimeout
		return !n.Connected() && (n.Reconnecting || hasJustVanished)
	}
	for slices.ContainsFunc(a.o.Fleet.Nodes(), isReturning) {
		if !retry.Sleep(ctx, retryPause) {
			return
		}
	}
}
