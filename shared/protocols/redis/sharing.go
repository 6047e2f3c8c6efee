package redis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/sluice-gateway/sluice/shared/dial/retry"
)

// maxSharedServers bounds the result of FindSharedServers.
const maxSharedServers = 16

// limiterClients and cacheClients are the sets of open clients that CountsLimits and CachesResponses have declared.
var limiterClients, cacheClients clientSet

// clientSet is keyed by a client's config, because Close has only a copy of the client.
type clientSet struct{ byConfig sync.Map }

func (s *clientSet) add(c *Client)    { s.byConfig.Store(c.dialer.Config, c) }
func (s *clientSet) remove(c *Client) { s.byConfig.Delete(c.dialer.Config) }

func (s *clientSet) list() (clients []*Client) {
	for _, c := range s.byConfig.Range {
		clients = append(clients, c.(*Client))
	}
	return clients
}

// CachesResponses declares that callers decide how much is stored through the client. See FindSharedServers.
func (c *Client) CachesResponses() { cacheClients.add(c) }

// SharedServer is a server with a memory limit that holds both cached responses and the counters of rate limits.
// When the responses have filled it, it evicts counters or refuses new ones.
type SharedServer struct {
	// Name is the rate limits' name for the server, as in health reports.
	Name string `json:"name"`
	// Policy is its maxmemory-policy, or "" if it does not tell.
	Policy string `json:"policy,omitempty"`
}

// FindSharedServers asks the servers of this process's rate limits and caches which of them are shared, in any
// databases and under any addresses. It sends nothing unless the process has both. A server that tells neither
// of them its memory limit is not listed.
func FindSharedServers(ctx context.Context) []SharedServer {
	limiters := limiterClients.list()
	caches := cacheClients.list()
	if len(limiters) == 0 || len(caches) == 0 {
		return nil
	}

	cacheServers := describeServers(ctx, caches)
	var found []SharedServer
	for _, limiter := range describeServers(ctx, limiters) {
		for _, cache := range cacheServers {
			if limiter.isSameAs(cache) && (limiter.bounded || cache.bounded) {
				found = append(found, SharedServer{Name: limiter.name, Policy: cmp.Or(limiter.policy, cache.policy)})
			}
		}
	}

	slices.SortFunc(found, func(a, b SharedServer) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Policy, b.Policy))
	})
	found = slices.CompactFunc(found, func(a, b SharedServer) bool { return a.Name == b.Name })
	return found[:min(len(found), maxSharedServers)]
}

// Memory returns used_memory and maxmemory of the fullest master, in bytes. Both are 0 if no master tells of a limit.
func (c *Client) Memory(ctx context.Context) (used, limit int64) {
	var fullest float64
	for _, s := range describeServers(ctx, []*Client{c}) {
		if s.limit > 0 && float64(s.used)/float64(s.limit) > fullest {
			used = s.used
			limit = s.limit
			fullest = float64(used) / float64(limit)
		}
	}
	return used, limit
}

// serverInfo describes one master of a client.
type serverInfo struct {
	name, address string
	// The other fields come from INFO, which managed services allow in place of CONFIG. They are zero without it.
	runID, policy string
	bounded       bool
	// used and limit are used_memory and maxmemory, in bytes.
	used, limit int64
}

func (s serverInfo) isSameAs(other serverInfo) bool {
	return s.address == other.address || (s.runID != "" && s.runID == other.runID)
}

// describeServers asks each address once per user, as an ACL may allow INFO to only one of them.
func describeServers(ctx context.Context, clients []*Client) []serverInfo {
	var mu sync.Mutex
	var servers []serverInfo
	var work sync.WaitGroup
	asked := map[[2]string]bool{}
	for _, c := range clients {
		key := [2]string{c.address(), c.dialer.Username}
		if asked[key] || c.Paused() {
			continue
		}

		asked[key] = true
		work.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, probeTimeout)
			defer cancel()
			_ = c.EachMaster(ctx, func(ctx context.Context, master *redis.Client) error { // the client's health has the error
				server := c.describeServer(ctx, master)
				mu.Lock()
				defer mu.Unlock()
				servers = append(servers, server)
				return nil
			})
		})
	}

	work.Wait()
	return servers
}

// address identifies the server, the Sentinels' master or the Cluster of a client.
func (c *Client) address() string {
	if len(c.dialer.SentinelNodes) > 0 {
		return fmt.Sprint(c.dialer.SentinelMaster, c.dialer.addresses())
	}
	return c.dialer.Name()
}

// describeServer uses a connection of its own, because twemproxy closes it, and a refusal is no failure.
func (c *Client) describeServer(ctx context.Context, master *redis.Client) serverInfo {
	cmd := redis.NewStringCmd(ctx, "info")
	_ = sendOnce(ctx, c.connectionOptions(master), cmd) // an error leaves the text empty
	server := parseInfo(cmd.Val())
	server.name = retry.PublicName(c.dialer.Name())
	server.address = c.address()
	if len(c.dialer.ClusterNodes) > 0 {
		server.address = master.Options().Addr
	}
	return server
}

func parseInfo(text string) serverInfo {
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	server := serverInfo{runID: fields["run_id"], policy: fields["maxmemory_policy"]}
	server.used, _ = strconv.ParseInt(fields["used_memory"], 10, 64) // an error leaves it 0
	limit, err := strconv.ParseInt(fields["maxmemory"], 10, 64)
	server.limit = limit
	server.bounded = limit > 0
	if err != nil { // a server that hides its limit still has one if it evicts
		server.bounded = server.policy != "" && server.policy != "noeviction"
	}
	return server
}
