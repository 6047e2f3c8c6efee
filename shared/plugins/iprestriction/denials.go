package iprestriction

import (
	"net/netip"
	"slices"
	"sync"

	"go4.org/netipx"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var denials = []trait.Denial{
	{Field: "config.deny", Read: readAddresses},
	{Field: "config.allow", Allows: true, Read: readAllowList},
}

func readAllowList(plugin schema.Object) trait.Denied {
	isAll := func(p netip.Prefix) bool { return p.Bits() == 0 }
	allow := prefixesAt(plugin, "config.allow")
	return denial.AllowList{
		IsStated:  len(allow) > 0 || slices.ContainsFunc(prefixesAt(plugin, "config.deny"), isAll),
		Restricts: len(allow) > 0 && !slices.ContainsFunc(allow, isAll),
	}
}

// addresses is a trait.Denied of address ranges, which are sorted and neither overlap nor touch.
type addresses struct {
	denied []netipx.IPRange
	// passing returns what allow leaves after deny. A global config never needs it.
	passing func() []netipx.IPRange
}

func readAddresses(plugin schema.Object) trait.Denied {
	allow := prefixesAt(plugin, "config.allow")
	if len(allow) == 0 {
		allow = []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
	}

	var named netipx.IPSetBuilder
	var whole []netip.Prefix // a denial of all addresses names none, and exists to be replaced
	for _, p := range prefixesAt(plugin, "config.deny") {
		if p.Bits() == 0 {
			whole = append(whole, p)
		} else {
			named.AddPrefix(p)
		}
	}

	a := &addresses{denied: rangesOf(&named)}
	a.passing = sync.OnceValue(func() []netipx.IPRange {
		var passing netipx.IPSetBuilder
		for _, p := range allow {
			passing.AddPrefix(p)
		}
		for _, p := range whole {
			passing.RemovePrefix(p)
		}
		for _, r := range a.denied {
			passing.RemoveRange(r)
		}
		return rangesOf(&passing)
	})
	return a
}

func prefixesAt(plugin schema.Object, path string) []netip.Prefix {
	list, _ := schema.Get(plugin, path).([]any)
	prefixes := make([]netip.Prefix, 0, len(list))
	for _, element := range list {
		text, _ := element.(string)
		if p, err := parsePrefix(text); err == nil {
			prefixes = append(prefixes, p)
		}
	}
	return prefixes
}

func rangesOf(b *netipx.IPSetBuilder) []netipx.IPRange {
	set, _ := b.IPSet() // the error only lists the invalid ranges, which the set omits
	return set.Ranges()
}

func (a *addresses) IsEmpty() bool { return len(a.denied) == 0 }

func (a *addresses) Admits(other any) bool {
	b, ok := other.(*addresses)
	return ok && slices.ContainsFunc(a.passing(), b.deniesPartOf)
}

func (a *addresses) deniesPartOf(r netipx.IPRange) bool {
	i, _ := slices.BinarySearchFunc(a.denied, r.From(), func(denied netipx.IPRange, from netip.Addr) int { return denied.To().Compare(from) })
	return i < len(a.denied) && a.denied[i].Overlaps(r)
}
