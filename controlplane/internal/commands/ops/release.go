package ops

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
)

// releaseTimeout is how long released nodes have to apply the store's configuration.
const releaseTimeout = time.Minute

// ReleaseOptions configures ReleaseNodes.
type ReleaseOptions struct {
	// Force includes the nodes that serve another store's configuration.
	Force bool
	// DryRun only prints what a release would do.
	DryRun bool
}

// ReleaseNodes tells data planes whose configuration is newer than the store's to accept the store's,
// prints the writes that they lose, and waits until they have applied it.
func ReleaseNodes(ctx context.Context, client *local.Client, o ReleaseOptions, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout+time.Minute)
	defer cancel()

	var result struct {
		Position   nodePosition `json:"position"`
		Released   []string     `json:"released"`
		Foreign    []string     `json:"foreign"`
		LostWrites []lostWrite  `json:"lost_writes"`
		Confirmed  bool         `json:"confirmed"`
		Opened     bool         `json:"opened"`
		Incomplete bool         `json:"incomplete"`
	}

	path := "/clustering/release"
	if o.DryRun {
		path += "?dry_run=1"
	}
	err := client.Call(ctx, http.MethodPost, path, map[string]bool{"force": o.Force}, &result)
	if err != nil {
		return err
	}

	if err := printLostWrites(out, result.LostWrites, result.Incomplete); err != nil {
		return err
	}
	if o.Force && o.DryRun {
		_, _ = fmt.Fprintln(out, "Data planes of another store would drop what this one lacks, including plugins; \"nodes\" gives their reasons.")
	}
	if result.Confirmed && !o.DryRun {
		_, _ = fmt.Fprintln(out,
			"confirmed the store: it takes all writes, and data planes that refuse it, or reach this control plane within a minute, drop whatever it lacks")
		_, _ = fmt.Fprintln(out, "if a data plane comes later and refuses it, run this command again")
	}
	if result.Opened {
		return printOpened(out, o.DryRun, len(result.Foreign))
	}
	if o.Force && !o.DryRun {
		_, _ = fmt.Fprintln(out, "data planes that have left this store may return, and then lose the revocations made elsewhere")
	}

	switch {
	case len(result.Released)+len(result.Foreign) == 0:
		_, err = fmt.Fprintln(out, "no connected data plane is held")
	case o.DryRun:
		_, err = fmt.Fprintf(out, "would release %d data plane(s) to revision %d\n", len(result.Released), result.Position.Revision)
	case len(result.Released) > 0:
		if err := awaitNodes(ctx, client, result.Released, result.Position); err != nil {
			return err
		}
		_, err = fmt.Fprintf(out, "released %d data plane(s) to revision %d\n", len(result.Released), result.Position.Revision)
	}

	if len(result.Foreign) > 0 {
		return fmt.Errorf(
			"not released, because they serve another store's configuration: %s; --force replaces it with this store's, which may lack revocations",
			strings.Join(result.Foreign, ", "),
		)
	}
	return err
}

func printOpened(out io.Writer, dryRun bool, waiting int) error {
	text := "opened"
	if dryRun {
		text = "would open"
	}
	text += " the lost store for refilling: data planes follow it once it lacks nothing that they serve; --force makes them follow it as it is"
	if waiting == 0 {
		text += "\nno connected data plane serves the lost configuration: unless one returns, end the refill with --force"
	}
	_, err := fmt.Fprintln(out, text)
	return err
}

type lostWrite struct {
	Text string `json:"text"`
	// Nodes is set in the entry about the held nodes, which says why a list is incomplete.
	Nodes []struct{} `json:"nodes"`
}

func printLostWrites(out io.Writer, list []lostWrite, incomplete bool) error {
	if !incomplete {
		list = slices.DeleteFunc(list, func(w lostWrite) bool { return len(w.Nodes) > 0 })
	}
	if len(list) == 0 {
		return nil
	}
	t := newTable(out, "Lost writes:")
	for _, w := range list {
		t.addRow("", strings.TrimPrefix(w.Text, "error: "))
	}
	return t.flush()
}

// awaitNodes waits until the given nodes serve the wanted revision or a later one.
func awaitNodes(ctx context.Context, client *local.Client, ids []string, want nodePosition) error {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()

	for deadline := time.Now().Add(releaseTimeout); ; <-tick.C {
		rows, err := readNodes[nodeRow](ctx, client)
		if err != nil {
			return err
		}

		rows = slices.DeleteFunc(rows, func(r nodeRow) bool {
			_, released := slices.BinarySearch(ids, r.ID)
			p := r.Position
			caughtUp := p != nil && p.Lineage == want.Lineage && p.Generation >= want.Generation && p.Revision >= want.Revision
			return !released || caughtUp
		})
		if len(rows) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%d of %d released data planes have not applied revision %d after %v; node %s is %s",
				len(rows), len(ids), want.Revision, releaseTimeout, rows[0].ID, rows[0].State)
		}
	}
}
