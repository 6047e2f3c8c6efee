package ops

import (
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// waitHeader makes a write wait until all data planes have applied it.
func waitHeader(timeout time.Duration) http.Header {
	return http.Header{"X-Sluice-Wait": {"all"}, "X-Sluice-Wait-Timeout": {timeout.String()}}
}

// delivery says how far a write with waitHeader has reached the data planes.
type delivery struct {
	revision, applied, total int
	// details has indented lines on the nodes that do not serve it.
	details string
}

func readDelivery(header http.Header) (d delivery, err error) {
	d.revision, _ = strconv.Atoi(header.Get("X-Sluice-Revision"))
	if _, err := fmt.Sscanf(header.Get("X-Sluice-Applied"), "%d/%d", &d.applied, &d.total); err != nil {
		return d, fmt.Errorf("the change is stored, but the response has no valid X-Sluice-Applied: %w", err)
	}

	for _, name := range []string{"Missing", "Refused", "Refused-Reasons"} {
		if value := header.Get("X-Sluice-" + name); value != "" {
			d.details += fmt.Sprintf("\n  %s: %s", name, value)
		}
	}
	return d, nil
}

func (d delivery) String() string {
	return fmt.Sprintf("revision %d, live on %d of %d data planes", d.revision, d.applied, d.total)
}

// check fails unless all data planes serve the write.
func (d delivery) check() error {
	if d.applied < d.total || d.details != "" {
		return fmt.Errorf("revision %d is stored, but not all data planes serve it%s", d.revision, d.details)
	}
	return nil
}
