package controlclient_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/controlclient"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// The fake control plane receives at most 4 MiB, like the real ones.
const oversized = 5 << 20

// sizedCommands makes the commands "result" and "error" return as many bytes as their argument says.
func sizedCommands(o *controlclient.Options) {
	o.Command = func(_ context.Context, _, name string, arguments json.RawMessage) (any, error) {
		size, _ := strconv.Atoi(string(arguments))
		text := strings.Repeat("x", size)
		if name == "error" {
			return nil, errors.New(text + "\xff")
		}
		return text, nil
	}
}

// run sends a command, and returns its result.
func (s *stream) run(name string, size int) *configv1.CommandResult {
	s.t.Helper()
	s.send(&configv1.SyncResponse{Message: &configv1.SyncResponse_Command{
		Command: &configv1.Command{Id: 7, Name: name, Arguments: []byte(strconv.Itoa(size))},
	}})
	for {
		m, err := s.Recv()
		if err != nil {
			s.t.Fatalf("the stream ended: %v", err)
		}
		if r := m.GetCommandResult(); r != nil {
			return r
		}
	}
}

func TestOversizedResultBecomesAnError(t *testing.T) {
	t.Parallel()
	c := newFakeControlPlane(t)
	c.start(&applier{}, sizedCommands)
	s := c.acceptNode(time.Minute)
	for _, name := range []string{"result", "error"} {
		r := s.run(name, oversized)
		if r.GetId() != 7 || !strings.Contains(r.GetError(), "4 MiB") {
			t.Errorf("%s: got ID %d and the error %.200q, want 7 and the limit", name, r.GetId(), r.GetError())
		}
	}
	if r := s.run("error", 1); r.GetError() != "x" {
		t.Errorf("got the error %q, want it without its invalid UTF-8", r.GetError())
	}
}

func TestFailedCommandHasACode(t *testing.T) {
	t.Parallel()
	failures := map[configv1.CommandResult_Code]error{
		configv1.CommandResult_CODE_UNSPECIFIED:     nil,
		configv1.CommandResult_CODE_FAILED:          errors.New(context.DeadlineExceeded.Error()),
		configv1.CommandResult_CODE_TIMEOUT:         fmt.Errorf("%w: in a lookup", context.DeadlineExceeded),
		configv1.CommandResult_CODE_UNKNOWN_COMMAND: fmt.Errorf("%w: node dance", controlclient.ErrUnknownCommand),
	}
	c := newFakeControlPlane(t)
	c.start(&applier{}, func(o *controlclient.Options) {
		o.Command = func(_ context.Context, _, name string, _ json.RawMessage) (any, error) {
			return nil, failures[configv1.CommandResult_Code(configv1.CommandResult_Code_value[name])]
		}
	})

	s := c.acceptNode(time.Minute)
	for want, err := range failures {
		if got := s.run(want.String(), 0).GetCode(); got != want {
			t.Errorf("the error %v has the code %v, want %v", err, got, want)
		}
	}
}

func TestResultsStayWithinTheControlPlanesRate(t *testing.T) {
	t.Parallel()
	const burst, perSecond = 32 << 20, 1 << 20 // of every release
	c := newFakeControlPlane(t)
	c.start(&applier{}, sizedCommands)
	s := c.acceptNode(time.Minute)
	start := time.Now()
	received := 0
	for range 16 {
		r := s.run("result", 3<<20)
		received += len(r.GetResult())
		if r.GetError() != "" && !strings.Contains(r.GetError(), "try again") {
			t.Errorf("got the error %q", r.GetError())
		}
	}
	if allowed := burst + int(perSecond*time.Since(start).Seconds()); received == 0 || received > allowed {
		t.Errorf("received %d bytes, want 1 to %d", received, allowed)
	}
	if r := s.run("result", 10); r.GetError() != "" {
		t.Errorf("a small result: %s", r.GetError())
	}
}

func TestOversizedRequestFailsAlone(t *testing.T) {
	t.Parallel()
	c := newFakeControlPlane(t)
	node := c.start(&applier{}, sizedCommands)
	s := c.acceptNode(time.Minute)
	node.waitConnected(t)
	for _, writes := range [][]pdk.EntityWrite{{{Body: make([]byte, oversized)}}, make([]pdk.EntityWrite, 30_000)} {
		if err := node.Control("oauth2").Write(t.Context(), writes...); !errors.Is(err, pdk.ErrWriteRefused) {
			t.Errorf("%d writes: got %v, want %v", len(writes), err, pdk.ErrWriteRefused)
		}
	}
	s.run("result", 1)
}

func TestHeartbeatOmitsAnOversizedReport(t *testing.T) {
	t.Parallel()
	c := newFakeControlPlane(t)
	c.start(&applier{}, func(o *controlclient.Options) {
		o.Report = func(bool) []byte { return make([]byte, oversized) }
	})
	// A node that stalls for three intervals ends the session, because this control plane sends no heartbeats.
	testkit.WaitFor(t, "a heartbeat", func() bool {
		m, _ := c.acceptNode(100 * time.Millisecond).Recv()
		return m.GetBeat() != nil
	})
}
