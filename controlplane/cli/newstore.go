package cli

import (
	"fmt"
	"os"

	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/shared/process/command"
)

// noteNewStore returns a function that warns if the prefix has gained a store since. A command may prepare a gateway
// before its first start, but with a mistyped prefix it would seem to have changed a gateway that never sees the change.
func noteNewStore(c *command.Invocation) (warn func()) {
	path := state.StorePath(c.Settings)
	exists := func() bool {
		_, err := os.Stat(path)
		return err == nil
	}

	existed := exists()
	return func() {
		if !existed && exists() {
			const format = "warning: created the new store %s; if you meant an existing gateway, delete that file and set --prefix to the gateway's prefix\n"
			_, _ = fmt.Fprintf(c.Stderr, format, path)
		}
	}
}
