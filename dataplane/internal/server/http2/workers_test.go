package http2_test

import (
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

func TestWorkersAreReusedAndExitWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const streams = 20
		release := make(chan struct{})
		address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
			<-release
			_ = x.ExitBody(200, "text/plain", nil)
			_ = r.Send(x, nil)
		}, nil)
		client := newClient(t)

		expectWorkers := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			stacks := make([]byte, 4<<20)
			stacks = stacks[:runtime.Stack(stacks, true)]

			got := 0
			for stack := range strings.SplitSeq(string(stacks), "\n\n") {
				if strings.Contains(stack, "synctest bubble") && strings.Contains(stack, "(*Engine).work(") {
					got++
				}
			}
			if got != want {
				t.Errorf("%d workers %s, want %d", got, when, want)
			}
		}

		for range 2 {
			var requests sync.WaitGroup
			for range streams {
				requests.Go(func() {
					resp, err := client.Get("http://" + address)
					if err != nil {
						t.Error(err)
						return
					}
					_ = resp.Body.Close()
				})
			}
			expectWorkers("while all handlers block", streams)

			for range streams {
				release <- struct{}{}
			}
			requests.Wait()
			expectWorkers("after the responses", streams)
		}

		time.Sleep(2 * time.Second)
		expectWorkers("after a sweep", 0)
	})
}
