package e2e

import (
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/scripts/e2e/fleet"
)

// fleetSize returns the number of nodes that TestReconnectsDuringSync simulates, from the FLEET
// variable that make chaos sets.
func fleetSize(t *testing.T) int {
	t.Helper()
	if text := os.Getenv("FLEET"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil {
			t.Fatalf("FLEET: %v", err)
		}
		return n
	}
	return 200
}

// configPosition returns the version of the control plane's current configuration, including its revision and
// root hash.
func configPosition(c *cluster) *configv1.Position {
	c.t.Helper()
	r := (&client{t: c.t, base: c.status}).get("/status")
	root, err := hex.DecodeString(r.text("sluice", "root"))
	if err != nil {
		c.t.Fatal(err)
	}
	return &configv1.Position{
		Lineage:    r.text("sluice", "lineage"),
		Generation: uint64(r.number("sluice", "generation")),
		Revision:   uint64(r.number("sluice", "revision")),
		Root:       root,
	}
}

// All nodes reconnect repeatedly during the import of a large document. The import is atomic, every
// node receives it, and the one real node serves throughout.
func TestReconnectsDuringSync(t *testing.T) {
	parallelUnlessLongChaos(t)
	size := fleetSize(t)
	c := newCluster(t, 0)
	n, link := c.addRelayedNode()
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := n.startTraffic(t, "/one", "up")

	many := newRelay(t, c.clusterAddress)
	f := fleet.New(t.Context(), fleet.Options{Address: many.Address(), TLS: clusterTLS(c), Position: configPosition(c)})
	t.Cleanup(f.Close)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	f.Resize(size)
	if err := f.Connected(ctx, size); err != nil {
		t.Fatal(err)
	}

	routes := make([]object, 25*size)
	for i := range routes {
		routes[i] = object{"name": fmt.Sprint("r", i), "paths": []string{fmt.Sprint("/many", i)}}
	}
	document := object{"_format_version": "3.0", "services": []object{
		{"name": "one", "url": up.URL, "routes": []object{{"name": "one", "paths": []string{"/one"}}}}, {"name": "large", "url": up.URL, "routes": routes},
	}}

	synced := make(chan error, 1)
	go func() { synced <- c.try("POST", "/config", document).checkStatus(201) }()
	for busy := true; busy; {
		many.Cut()
		link.Cut()
		if err := f.Connected(ctx, size); err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-synced:
			if err != nil {
				t.Fatal(err)
			}
			busy = false
		default:
		}
	}

	last := c.must("POST", "/services/one/routes", form("paths[]", "/last"), 201).header.Get("X-Sluice-Revision")
	if _, err := f.Progress().Wait(ctx, uint64(parseInt(last)), size); err != nil {
		t.Error(err)
	}
	n.awaitRoute("/last")
	n.get(fmt.Sprint("/many", len(routes)-1))
	traffic.stopAndCheck()

	seen := f.Seen()
	if seen.Welcomes < 2*int64(size) {
		t.Errorf("%d welcomes of %d nodes: nobody had to come back", seen.Welcomes, size)
	}
	t.Logf("%d nodes connected %d times", size, seen.Welcomes)

	eventually(t, waitTimeout, func() error {
		all, err := (&client{t: t, base: c.status}).metrics()
		if err != nil {
			return err
		}
		if got, _ := seriesValue(all["sluice_data_planes_connected"]); got != float64(size+1) {
			return fmt.Errorf("%v nodes are counted as connected, want %d", got, size+1)
		}

		want := fmt.Sprintf("%x", configPosition(c).GetRoot())
		if got := n.configuration()["position"].(map[string]any)["root"]; got != want {
			return fmt.Errorf("the node has root %v, want %s", got, want)
		}
		return nil
	}, n.program)
}
