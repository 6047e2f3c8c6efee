package problems

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
)

func TestCookieMissesAreOneProblemPerCache(t *testing.T) {
	t.Parallel()
	node := func() *nodelist.NodeInfo {
		return &nodelist.NodeInfo{State: nodelist.Applied, Report: nodereport.Parse([]byte(`{"cookie_misses":["deleted","p"]}`))}
	}
	c := newChecker(t, node(), node())
	put(t, c, `plugins p {"name":"proxy-cache"}`)

	got := slices.DeleteFunc(list(t, c).Problems, func(p *Problem) bool { return p.Check != string(cookieMisses) })
	if len(got) != 1 || got[0].Entity.ID != "p" || !strings.HasSuffix(got[0].String(), "caching.md#a-site-that-ignores-its-cookies") {
		t.Errorf("got %v, want one problem of p that links the recipe", got)
	}
}
