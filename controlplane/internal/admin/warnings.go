package admin

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
)

// maxSideEffects bounds the side effects that a response names.
const maxSideEffects = 5

// reportSideEffects puts the catalog's warnings about a successful request before its other warning headers.
func reportSideEffects(handle rest.Handler) rest.Handler {
	return func(c *rest.Call) (rest.Response, error) {
		var lines []string
		more := 0
		c.Ctx = catalog.ForClient(c.Ctx, func(line string) {
			line = rest.HeaderSafe(line)
			if slices.Contains(lines, line) {
				return
			}
			if len(lines) == maxSideEffects {
				more++
				return
			}
			lines = append(lines, line)
		})

		if c.FromDecK() {
			c.Ctx = catalog.DeletingLast(c.Ctx)
		}

		out, err := handle(c)
		if err != nil || out.Status >= http.StatusBadRequest || len(lines) == 0 {
			return out, err
		}

		if more > 0 {
			lines[len(lines)-1] += fmt.Sprintf(" (and %d more warnings)", more)
		}

		h := c.Writer.Header()
		h[rest.HeaderWarning] = append(lines, h[rest.HeaderWarning]...)
		return out, nil
	}
}
