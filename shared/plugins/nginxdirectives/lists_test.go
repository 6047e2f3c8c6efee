package nginxdirectives_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/nginxdirectives"
)

// buildBlocks builds the plugin from the directives of each block, which are a name and arguments.
func buildBlocks(t *testing.T, blocks map[string][][]string) *pdktest.Plugin {
	t.Helper()
	config := map[string][]any{}
	for block, directives := range blocks {
		for _, d := range directives {
			config[block] = append(config[block], map[string]any{"name": d[0], "args": d[1:]})
		}
	}

	text, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	return pdktest.Build(t, pdktest.Options{Plugin: nginxdirectives.Plugin, Config: string(text)})
}

func TestLongAddressListsAgreeWithScan(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	var networks []netip.Prefix
	var rules [][]string
	geo := []string{"geo", "$remote_addr", "$bits", "default", "0"}
	for i := range 40 {
		n := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(r.Int())}), 28+r.IntN(5)).Masked()
		networks = append(networks, n)
		rules = append(rules, []string{[]string{"allow", "deny"}[i%2], n.String()})
		geo = append(geo, n.String(), fmt.Sprint(n.Bits()))
	}
	rules = append(rules, []string{"deny", "all"}, []string{"allow", "10.0.0.0/8"})
	p := buildBlocks(t, map[string][][]string{"http": {geo}, "server": rules, "location": {{"add_header", "Bits", "$bits", "always"}}})

	for i := range 256 {
		a := netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})
		allowed := slices.IndexFunc(networks, func(n netip.Prefix) bool { return n.Contains(a) })%2 == 0
		bits := 0
		for _, n := range networks {
			if n.Contains(a) {
				bits = max(bits, n.Bits())
			}
		}

		got := p.Do(pdktest.Request{Client: a.String()})
		if got.Called != allowed || got.Get("Bits") != fmt.Sprint(bits) {
			t.Errorf("%v: allowed %v with geo %q, want %v and %d", a, got.Called, got.Get("Bits"), allowed, bits)
		}
	}
}

func TestFirstRegexOfLongMapWins(t *testing.T) {
	entries := []string{"map", "$uri", "$page", "default", "none"}
	for i := 10; i < 40; i++ {
		entries = append(entries, fmt.Sprintf(`~*/p%d/(\w+)`, i), fmt.Sprintf("%d-$1", i))
	}
	p := buildBlocks(t, map[string][][]string{"http": {entries}, "location": {{"return", "200", "$page"}}})

	for path, want := range map[string]string{"/P39/a": "39-a", "/p30/a/p20/b": "20-b", "/p30/": "none"} {
		if got := p.Do(pdktest.Request{Path: path}).Body; got != want {
			t.Errorf("%s: $page = %q, want %q", path, got, want)
		}
	}
}
