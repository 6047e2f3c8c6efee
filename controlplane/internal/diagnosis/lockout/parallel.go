package lockout

import (
	"context"
	"fmt"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

const (
	// minPart is the least number of callers for which another goroutine and transaction pay off.
	minPart = 5000
	// maxParts leaves the processors of a large machine to other work.
	maxParts = 4
)

// judgeInParts judges callers that are sorted by consumer. Each takes several reads of the store, so many are judged in parallel.
func (t *trial) judgeInParts(ctx context.Context, callers []usage.Caller) error {
	if len(callers) == 0 {
		return nil
	}

	t.rosters = newRosters(ctx, len(callers))
	count := min(runtime.GOMAXPROCS(0), maxParts, 1+len(callers)/minPart)
	var parts []*trial
	var work errgroup.Group
	for some := range slices.Chunk(callers, (len(callers)+count-1)/count) {
		part := *t
		parts = append(parts, &part)
		work.Go(func() (err error) {
			defer func() {
				if r := recover(); r != nil { // as in Judge
					err = fmt.Errorf("panic: %v", r)
				}
			}()
			return part.view(func() error { return part.judgeCallers(ctx, some) })
		})
	}

	err := work.Wait()
	for _, part := range parts {
		t.rotations = append(t.rotations, part.rotations...)
	}
	return err
}
