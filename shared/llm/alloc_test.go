//go:build !race

// The race detector changes what is allocated.

package llm

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

func TestOrderFitsTreeCost(t *testing.T) {
	live := func() int64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, size := range []int{2, 8, 14, 28, 896} { // sizes at which one more member makes a map grow
		var keys []string
		for i := range size {
			keys = append(keys, fmt.Sprintf(`"%04d":"ab"`, size-i))
		}
		body := []byte("[" + strings.Repeat("{"+strings.Join(keys, ",")+"},", 20_000/size) + "0]")
		before := live()
		v, _ := decodeResponse(body)
		if used, charged := live()-before, payload.TreeCost(body, 0)+int64(len(body)); used > charged {
			t.Errorf("objects of %d members use %d bytes, but %d are charged", size, used, charged)
		}
		runtime.KeepAlive(v)
	}
}
