package e2e

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// TestLuaPluginHoldsUploads sends uploads that all wait inside a plugin at once. A node has at least two
// VMs of 64 MiB, so 80 fit, but only if they are spread. With two VMs, 150 do not fit, and some fail.
// That must not cost the VMs their module state.
func TestLuaPluginHoldsUploads(t *testing.T) {
	t.Parallel()
	path, err := filepath.Abs("testdata/lua/?.lua")
	if err != nil {
		t.Fatal(err)
	}

	installed := []string{"--plugins", "bundled,scanner", "--lua_package_path", path}
	c := newCluster(t, 0, installed...)
	n := c.addNode(installed...)

	// The service responds to none until each upload has either reached it or failed.
	settled, release := make(chan struct{}, 1000), make(chan struct{}, 1000)
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		settled <- struct{}{}
		select {
		case <-release:
		case <-r.Context().Done():
		}
	}))
	defer service.Close()
	c.addService("one", newEcho(t, "up").URL, "/one")
	c.addRoutePlugin("one", "scanner", object{"url": service.URL})

	const size = 1 << 20
	body := strings.Repeat("x", size)
	upload := func(count int) (failures []error) {
		var uploads sync.WaitGroup
		failed := make(chan error, count)
		for range count {
			uploads.Go(func() {
				r := n.try("POST", "/one", body)
				if err := r.checkStatus(200); err != nil {
					failed <- err
				} else if r.number("size") != size {
					t.Errorf("got %s, want the size %d", r.body, size)
				}
			})
		}

		for range count {
			select {
			case <-settled:
			case err := <-failed:
				failures = append(failures, err)
			}
		}

		for range count - len(failures) {
			release <- struct{}{}
		}
		uploads.Wait()
		for len(failed) > 0 {
			failures = append(failures, <-failed)
		}
		return failures
	}

	// A VM that loses its module state gets a new process ID.
	workers := n.must("GET", "/one", nil, 200).text("workers")
	for _, count := range []int{80, 150, 80} {
		if failures := upload(count); count == 80 && len(failures) > 0 {
			t.Fatalf("%d of %d uploads failed, the first with: %v", len(failures), count, failures[0])
		}
		if got := n.must("GET", "/one", nil, 200).text("workers"); got != workers {
			t.Fatalf("after %d uploads, the workers are %q, want %q", count, got, workers)
		}
	}
}
