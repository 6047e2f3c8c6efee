package dispatch

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

func TestOnlyTheCodeGivesTheCause(t *testing.T) {
	for _, cause := range []error{ErrBusy, context.DeadlineExceeded, nil} {
		for _, text := range []string{"no", ErrBusy.Error(), context.DeadlineExceeded.Error()} {
			sent := fmt.Errorf("ask the node: %w", &remoteError{text, cause})
			got := DecodeError(codeOf(sent), sent.Error())
			if got.Error() != sent.Error() || !errors.Is(errors.Unwrap(got), cause) {
				t.Errorf("%q with the cause %v arrives as %q with %v", sent, cause, got, errors.Unwrap(got))
			}
		}
	}
	if cause := errors.Unwrap(DecodeError("newer", ErrBusy.Error())); cause != nil {
		t.Errorf("an unknown code has the cause %v, want none", cause)
	}
}

func TestErrorsOfTheLastRelease(t *testing.T) {
	for text, want := range map[string]error{
		"the node is busy with other commands":                 ErrBusy,
		"no response from the node: context deadline exceeded": context.DeadlineExceeded,
		"debug_requests_max is 0 on this node":                 nil,
	} {
		if got := errors.Unwrap(DecodeError("", text)); !errors.Is(got, want) {
			t.Errorf("DecodeError(%q) wraps %v, want %v", text, got, want)
		}
	}
}
