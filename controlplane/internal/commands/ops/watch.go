package ops

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/filewatch"
)

const (
	watchInterval = 250 * time.Millisecond
	// watchRetryDelay is the pause before the same files are tried again.
	watchRetryDelay = 3 * time.Second
)

// watchFiles calls run at the start and after each change of the files that list returns, until ctx ends. It passes
// errors to report, and retries while the gateway is unavailable or a rollout is in the way.
func watchFiles(ctx context.Context, list func() []string, run func(context.Context) error, report func(error), messages io.Writer) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()

	var previous, applied string
	for ctx.Err() == nil {
		// The files must stay the same for one interval, because editors save in several steps.
		paths := list()
		current := filewatch.Version(paths...)
		tick.Reset(watchInterval)
		if current == previous && current != applied && filewatch.Unfinished(paths...) == "" {
			err := run(ctx)
			if err != nil && ctx.Err() == nil {
				report(err)
			}
			if isOutage(err) || isRolloutConflict(err) {
				tick.Reset(watchRetryDelay)
			} else {
				applied = current
				tick.Reset(watchInterval)
				_, _ = fmt.Fprintln(messages, "Watching for changes.")
			}
		}

		previous = current
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}
