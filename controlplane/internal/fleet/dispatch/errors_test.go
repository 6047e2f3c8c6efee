package dispatch

import (
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The texts are those that released nodes and control planes send.
func TestDecodeError(t *testing.T) {
	for text, want := range map[string]error{
		"the node is busy with other commands":                 ErrBusy,
		"unknown node command traced-requests":                 &UnknownCommandError{Target: "node", Name: "traced-requests"},
		"unknown router command effect":                        &UnknownCommandError{Target: "router", Name: "effect"},
		"no response from the node: context deadline exceeded": context.DeadlineExceeded,
		"debug_requests_max is 0 on this node":                 nil,
	} {
		err := DecodeError(text)
		if err.Error() != text {
			t.Errorf("DecodeError(%q) has the text %q", text, err)
		}
		got := errors.Unwrap(err)
		if unknown, ok := errors.AsType[*UnknownCommandError](want); ok {
			if diff := cmp.Diff(unknown, got); diff != "" {
				t.Errorf("DecodeError(%q) (-want +got):\n%s", text, diff)
			}
		} else if !errors.Is(got, want) {
			t.Errorf("DecodeError(%q) wraps %v, want %v", text, got, want)
		}
	}
}
