package catalog

import (
	"context"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/denial"
)

type (
	clientKey      struct{}
	deletesLastKey struct{}
)

// ForClient returns a context for the writes of an Admin API client. warn receives the effects that the client
// did not ask for. It may get a line twice, and lines of a write that then fails.
func ForClient(ctx context.Context, warn func(line string)) context.Context {
	return context.WithValue(ctx, clientKey{}, warn)
}

// DeletingLast returns a context for a client that syncs a configuration in single writes, and deletes after all others.
// Its writes are not refused for a mistake that one of those deletions may end.
func DeletingLast(ctx context.Context) context.Context {
	return context.WithValue(ctx, deletesLastKey{}, true)
}

// clientOf returns whoever asked for a write. If the control plane acts on its own, warnings go to the log.
func (c *Catalog) clientOf(ctx context.Context) denial.Client {
	if warn, _ := ctx.Value(clientKey{}).(func(string)); warn != nil {
		return denial.Client{Warn: warn}
	}
	return denial.Client{Unattended: true, Warn: func(line string) {
		c.log.Warn("a change of the configuration has a side effect", "warning", line)
	}}
}
