package e2e

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// automationInterval is the pause between two rounds of automation's writes.
const automationInterval = 500 * time.Millisecond

// modelAutomation is a pipeline that knows nothing of faults. Its writes are partial, and change no request
// that the model sends.
type modelAutomation struct {
	writes []partialWrite
	rounds atomic.Int64
}

// partialWrite writes a part of the configuration, whether or not the store has it. Success is status 200.
type partialWrite func(c *cluster, version string) *response

func putOneConsumer(c *cluster, version string) *response {
	return c.try("PUT", "/consumers/00000000-0000-4000-8000-00000000a070", object{"username": "robot", "custom_id": version})
}

// applyTeamFile sends the request of `sluice apply` for a file with select_tags.
func applyTeamFile(c *cluster, version string) *response {
	return c.try("POST", "/config/sync", object{
		"_format_version": "3.0",
		"_info":           object{"select_tags": []string{"team"}},
		"routes":          []object{{"name": "team", "paths": []string{"/team/" + version}}},
	})
}

// write makes each of the automation's writes once.
func (a *modelAutomation) write(c *cluster) (responses []*response) {
	version := fmt.Sprint("v", a.rounds.Add(1))
	for _, write := range a.writes {
		responses = append(responses, write(c, version))
	}
	return responses
}

// withAutomation returns a fault through which automation keeps writing. Its writes must succeed afterwards.
func withAutomation(fault func(*modelRun)) func(*modelRun) {
	return func(m *modelRun) {
		a := &modelAutomation{writes: pickRandom(m, [][]partialWrite{{putOneConsumer}, {applyTeamFile}, {putOneConsumer, applyTeamFile}})}
		m.automation = a
		ctx, cancel := context.WithCancel(m.t.Context())
		stopped := make(chan struct{})
		m.watchers.Go(func() {
			defer close(stopped)
			for ctx.Err() == nil {
				a.write(m.c)
				sleepContext(ctx, automationInterval)
			}
		})
		fault(m)
		cancel()
		<-stopped
		for _, write := range a.writes {
			m.recordAwaited(func() any { return writeAwaited{modelControlPlane, write(m.c, "recovered").checkStatus(200)} })
		}
	}
}

// writeAsAutomation adds a round of automation's writes at a moment that matters. The store may refuse them.
func (m *modelRun) writeAsAutomation(c *cluster) []*response {
	responses := m.automation.write(c)
	for _, r := range responses {
		m.logStep("    automation sends %s: status %d", r.request, r.status)
	}
	return responses
}
