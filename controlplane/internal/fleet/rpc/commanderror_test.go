package rpc

import (
	"context"
	"errors"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/dispatch"
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
)

func TestDecodeCommandError(t *testing.T) {
	const busy = "the node is busy with other commands"
	for _, c := range []struct {
		code       configv1.CommandResult_Code
		text, want string
		cause      error
	}{
		{configv1.CommandResult_CODE_BUSY, "no", "no", dispatch.ErrBusy},
		{configv1.CommandResult_CODE_TIMEOUT, "no", "no", context.DeadlineExceeded},
		{configv1.CommandResult_CODE_UNKNOWN_COMMAND, "no", "its version is too old: no", nil},
		{configv1.CommandResult_CODE_FAILED, busy, busy, nil},
		{99, busy, busy, nil},
		{configv1.CommandResult_CODE_UNSPECIFIED, busy, busy, dispatch.ErrBusy},
	} {
		err := decodeCommandError(&configv1.CommandResult{Code: c.code, Error: c.text})
		if err == nil || err.Error() != c.want || !errors.Is(errors.Unwrap(err), c.cause) {
			t.Errorf("%v with %q: got %v with the cause %v, want %q with %v", c.code, c.text, err, errors.Unwrap(err), c.want, c.cause)
		}
	}
	if err := decodeCommandError(&configv1.CommandResult{}); err != nil {
		t.Errorf("a success has the error %v", err)
	}
}
