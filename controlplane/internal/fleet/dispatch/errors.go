package dispatch

import (
	"context"
	"errors"
	"regexp"
	"strings"
)

// ErrBusy means that a node did not run a command, because it runs too many others.
var ErrBusy = errors.New("the node is busy")

// UnknownCommandError means that a node is too old for a command.
type UnknownCommandError struct{ Target, Name string }

func (e *UnknownCommandError) Error() string { return "unknown " + e.Target + " command " + e.Name }

var unknownCommand = regexp.MustCompile(`unknown (\w+) command (\S+)`)

// DecodeError restores the error of a command from its text, which is all that nodes and other control planes
// send. The result has that text, and may wrap ErrBusy, an *UnknownCommandError or context.DeadlineExceeded.
// The texts of those are part of the protocol.
func DecodeError(text string) error {
	if match := unknownCommand.FindStringSubmatch(text); match != nil {
		return &remoteError{text, &UnknownCommandError{Target: match[1], Name: match[2]}}
	}
	switch {
	case strings.Contains(text, ErrBusy.Error()):
		return &remoteError{text, ErrBusy}
	case strings.HasSuffix(text, context.DeadlineExceeded.Error()):
		return &remoteError{text, context.DeadlineExceeded}
	}
	return errors.New(text)
}

// remoteError is an error of another process.
type remoteError struct {
	text  string
	cause error
}

func (e *remoteError) Error() string { return e.text }

func (e *remoteError) Unwrap() error { return e.cause }
