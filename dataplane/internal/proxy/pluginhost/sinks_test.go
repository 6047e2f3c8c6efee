package pluginhost_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/queue"
	"github.com/sluice-gateway/sluice/shared/pdk/sink"
)

type nopCloser struct{}

func (nopCloser) Close() error { return nil }

// feedPlugin returns a plugin that creates a separate log queue for each config and puts one entry in
// it.
func feedPlugin(send func(ctx context.Context, batch []*queue.Entry) error) *pdk.Plugin {
	return &pdk.Plugin{Name: "feeding", Build: func(env pdk.Env, config json.RawMessage) (pdk.Phases, error) {
		feed, _ := env.Shared(string(config), func() any {
			c := sink.BestEffortQueueConfig(1)
			c.MaxRetryTime, c.InitialRetryDelay, c.MaxRetryDelay = 3600, 1, 1
			return sink.NewFeed(queue.Options{Config: c, Send: send}, nopCloser{})
		}).(*sink.Feed)
		e := queue.NewEntry()
		e.B = append(e.B, "entry"...)
		feed.Put(e)
		return pdk.Phases{}, nil
	}}
}

// Log queues with unreachable sinks are closed concurrently, so their flush timeouts do not add up.
func TestCloseIsConcurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := pluginhost.New(pluginhost.Options{})
		p := feedPlugin(func(context.Context, []*queue.Entry) error { return errors.New("away") })
		for _, config := range []string{`1`, `2`, `3`, `4`} {
			if _, _, err := h.Build(p, pluginhost.Scope{}, json.RawMessage(config)); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		if err := h.Close(); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took > queue.DefaultFlushTimeout {
			t.Errorf("closing took %v", took)
		}
	})
}

// The sink metrics keep their values after the configs that produced them are removed.
func TestSinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := pluginhost.New(pluginhost.Options{})
		defer func() { _ = h.Close() }()
		p := feedPlugin(func(context.Context, []*queue.Entry) error { return nil })
		if b := h.AppendSinkMetrics(nil); len(b) != 0 {
			t.Errorf("without feeds: %s", b)
		}
		_, first, err := h.Build(p, pluginhost.Scope{}, json.RawMessage(`1`))
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := h.Build(p, pluginhost.Scope{}, json.RawMessage(`2`)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		want := `sluice_dataplane_log_entries_total{plugin="feeding",result="sent"} 2` + "\n"
		if b := string(h.AppendSinkMetrics(nil)); !strings.Contains(b, want) ||
			!strings.Contains(b, `sluice_dataplane_log_entries_waiting{plugin="feeding"} 0`) {
			t.Errorf("got %s", b)
		}
		first.Drop()
		time.Sleep(3 * pluginhost.UnusedStateTTL)
		synctest.Wait()
		if b := string(h.AppendSinkMetrics(nil)); !strings.Contains(b, want) {
			t.Errorf("after one is gone: %s", b)
		}
	})
}
