package process_test

import (
	"context"
	"os/exec"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// A child process has copies of all sockets until it executes its program, including FreePort's probe.
func TestFreeAddressWhileProcessesStart(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var starters sync.WaitGroup
	defer starters.Wait()
	defer cancel()
	for range 2 {
		starters.Go(func() {
			for ctx.Err() == nil {
				if err := exec.Command("true").Run(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	address := process.FreeAddress()
	for range 2000 {
		if err := process.CheckFree(address); err != nil {
			t.Fatal(err)
		}
	}
}
