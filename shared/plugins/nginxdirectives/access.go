package nginxdirectives

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/match/ipset"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// accessRule is an allow or deny directive. The zero network stands for "all".
type accessRule struct {
	network netip.Prefix
	allow   bool
}

// ruleIndex searches a list of rules. The zero value is an empty list.
type ruleIndex struct {
	// networks holds the networks of the rules that precede the first "all" rule. hasAll is set if there is an "all" rule.
	networks ipset.Set
	hasAll   bool
}

func newRuleIndex(rules []accessRule) ruleIndex {
	var networks []netip.Prefix
	for _, rule := range rules {
		if !rule.network.IsValid() {
			break
		}
		networks = append(networks, rule.network)
	}
	return ruleIndex{networks: ipset.New(networks), hasAll: len(networks) < len(rules)}
}

// first returns the position of the first rule that matches, or -1.
func (x *ruleIndex) first(address netip.Addr) int {
	i := x.networks.Index(address.Unmap().WithZone(""))
	if i < 0 && x.hasAll {
		return x.networks.Len()
	}
	return i
}

func (x *ruleIndex) contains(address netip.Addr) bool { return x.first(address) >= 0 }

func (c *compiler) accessRule(text string, allow bool) accessRule {
	network, err := netip.ParsePrefix(text)
	if address, addressErr := netip.ParseAddr(text); addressErr == nil {
		network, err = address.Prefix(address.BitLen())
	}
	if err != nil && text != "all" {
		c.failf("%q is not an IP address or CIDR range", text)
	}
	return accessRule{network, allow}
}

func (c *compiler) access(d directive) {
	if c.block.access == nil {
		c.restricted = append(c.restricted, c.block)
	}
	c.block.access = append(c.block.access, c.accessRule(d.Args[0], d.Name == "allow"))
}

func (c *compiler) limitExcept(d directive) {
	outer := c.block
	if outer.limited != nil {
		c.failf("is duplicate")
	}
	outer.exceptMethods = strings.Fields(strings.ToUpper(strings.Join(d.Args, " ")))
	if slices.Contains(outer.exceptMethods, http.MethodGet) {
		outer.exceptMethods = append(outer.exceptMethods, http.MethodHead)
	}
	outer.limited = c.open(inLimitExcept)
}

func (r *request) allowed() bool {
	b := r.block
	if b.context == inLocationIf {
		b = b.parent
	}
	if b.limited != nil && !slices.Contains(b.exceptMethods, r.x.Request.Method) {
		b = b.limited
	}

	for b.access == nil && b.parent != nil {
		b = b.parent
	}
	_, refused := r.x.Request.RefusedClient(func(a netip.Addr) bool {
		i := b.accessIndex.first(a)
		return i < 0 || b.access[i].allow
	})
	return !refused
}

// isExempt reports whether the client is in connection_exempt.
func (p *plugin) isExempt(x *pdk.Exchange) bool {
	_, limited := x.Request.RefusedClient(p.exempt.contains)
	return !limited
}

// connections counts the requests in flight in one zone, as nginx's limit_conn does.
type connections struct {
	mu   sync.Mutex
	open map[client]int
}

type client struct {
	workspace string
	address   netip.Addr
}

// admit counts a request until its exchange ends, unless its client has reached the limit.
func (p *plugin) admit(x *pdk.Exchange) bool {
	who := client{x.Workspace, x.Request.Client.Addr().Unmap()}
	zone := p.connections
	if zone == nil || p.isExempt(x) {
		return true
	}
	zone.mu.Lock()
	defer zone.mu.Unlock()
	if zone.open[who] >= p.ConnectionLimit {
		return false
	}
	zone.open[who]++
	x.OnRelease(admission{zone, who})
	return true
}

type admission struct {
	zone *connections
	who  client
}

// Release implements pdk.Releaser.
func (a admission) Release() {
	a.zone.mu.Lock()
	defer a.zone.mu.Unlock()
	a.zone.open[a.who]--
	if a.zone.open[a.who] == 0 {
		delete(a.zone.open, a.who)
	}
}
