package ops

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/shared/dial"
)

// scriptedResponses returns each "STATUS BODY" in turn and repeats the last. "" is a broken connection.
type scriptedResponses struct{ left []string }

func (s *scriptedResponses) RoundTrip(*http.Request) (*http.Response, error) {
	status, body, ok := strings.Cut(s.left[0], " ")
	if len(s.left) > 1 {
		s.left = s.left[1:]
	}
	if !ok {
		return nil, io.EOF
	}
	w := httptest.NewRecorder()
	w.Header().Set("X-Sluice-Applied", "1/2")
	code, err := strconv.Atoi(status)
	w.WriteHeader(code)
	_, _ = w.WriteString(body)
	return w.Result(), err
}

func TestWaitingCommandsOutlastTransientFailures(t *testing.T) {
	t.Parallel()
	wait := func(ctx context.Context, a Apply) error {
		return Rollouts{Client: a.Client, Wait: true, Out: a.Out}.Status(ctx, "r")
	}
	trace := func(ctx context.Context, a Apply) error {
		return Requests{Client: a.Client, Out: a.Out, Warnings: a.Out}.Trace(ctx, "r", 1, time.Minute)
	}
	watch := func(ctx context.Context, a Apply) (last error) {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		a.Watch(ctx, func(err error) { last = err })
		return last
	}

	const running, changed = `200 {"id":"r","state":"running"}`, `200 {"changes":1,"fingerprint":"f"}`
	for name, test := range map[string]struct {
		run       func(context.Context, Apply) error
		responses []string
		want      string
	}{
		"rollout, restart":        {wait, []string{running, "", "503 {}", `200 {"state":"completed"}`}, "<nil>"},
		"rollout, long outage":    {wait, []string{running, ""}, "EOF"},
		"rollout, revoked token":  {wait, []string{running, "401 {}", ""}, "returned 401"},
		"trace, restart":          {trace, []string{running, "", `200 {"data":[{"id":"a"}]}`}, "<nil>"},
		"trace, long outage":      {trace, []string{running, ""}, "EOF"},
		"watch, rollout":          {watch, []string{`409 {"rollout":null}`, changed}, "not all data planes"},
		"watch, other conflict":   {watch, []string{`409 {"message":"taken"}`, changed}, "taken"},
		"no changes, node behind": {watch, []string{`200 {"changes":0,"fingerprint":"f"}`}, "not all data planes"},
	} {
		synctest.Test(t, func(t *testing.T) {
			transport := dial.NewTransport(0)
			transport.RegisterProtocol("script", &scriptedResponses{test.responses})
			client := local.NewClient(transport, "script://gateway", nil)
			a := Apply{Sync: Sync{Client: client, Paths: []string{t.TempDir()}, Out: io.Discard, Messages: io.Discard}}
			saveFile(t, a, "routes")

			if err := test.run(t.Context(), a); !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("%s: got %v, want %q", name, err, test.want)
			}
		})
	}
}
