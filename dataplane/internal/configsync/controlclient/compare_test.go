package controlclient

import (
	"fmt"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
)

func TestCompareIsBounded(t *testing.T) {
	var b bucket
	e := newEntry(&config.Change{Kind: "k", ID: "large", Body: make([]byte, maxCompareBytes)})
	b.set(e)
	if d := b.compare([]uint64{1}); !d.TooLarge || len(d.Entities)+len(d.Unknown) > 0 {
		t.Errorf("too large = %v with %d entities and unknown hashes %v, want true and none", d.TooLarge, len(d.Entities), d.Unknown)
	}
	hash := e.hash()
	if d := b.compare([]uint64{hash.Short()}); d.TooLarge {
		t.Error("too large = true for an entity that the store has, want false")
	}
}

func TestCompareRefusesBadArguments(t *testing.T) {
	c := &Client{state: newState()}
	for _, arguments := range []string{`[]`, `{"root":"other"}`, fmt.Sprintf(`{"root":%q,"bucket":1024}`, c.state.position.Root)} {
		if _, err := c.runCompareCommand("compare-bucket", []byte(arguments)); err == nil {
			t.Errorf("compare-bucket %s succeeded, want an error", arguments)
		}
	}
}
