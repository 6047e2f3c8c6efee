// Package disconnect lets a plugin stop waiting when the client disconnects.
package disconnect

import (
	"context"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// watcherFunc adapts a function to pdk.Watcher.
type watcherFunc func()

func (f *watcherFunc) Gone() { (*f)() }

// Context returns a context that ends when the client disconnects. Call stop before the phase returns.
func Context(x *pdk.Exchange) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	if x.Client == nil {
		return ctx, cancel
	}
	x.Client.Watch(new(watcherFunc(cancel)))
	return ctx, func() {
		x.Client.Watch(nil)
		cancel()
	}
}
