package catalog

import (
	"context"

	"github.com/hashicorp/go-hclog"
)

type clientKey struct{}

// ForClient returns a context for the writes of an Admin API client. warn receives the effects that the client
// did not ask for. It may get a line twice, and lines of a write that then fails.
func ForClient(ctx context.Context, warn func(line string)) context.Context {
	return context.WithValue(ctx, clientKey{}, warn)
}

// client is whoever asked for a write.
type client struct {
	// notify is nil if the control plane acts on its own. Warnings then go to log.
	notify func(line string)
	log    hclog.Logger
}

func (c *Catalog) clientOf(ctx context.Context) client {
	notify, _ := ctx.Value(clientKey{}).(func(string))
	return client{notify, c.log}
}

func (c client) warn(line string) {
	if c.notify == nil {
		c.log.Warn("a change of the configuration has a side effect", "warning", line)
		return
	}
	c.notify(line)
}
