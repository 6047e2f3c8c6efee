package dispatch

import (
	"context"
	"errors"
	"strings"
)

// ErrBusy means that a node did not run a command, because it runs too many others.
var ErrBusy = errors.New("the node is busy")

// Code is the kind of a command's failure.
type Code string

// The codes. A control plane treats one that it does not know as CodeFailed.
const (
	CodeFailed  Code = "failed"
	CodeBusy    Code = "busy"
	CodeTimeout Code = "timeout"
)

// causes has the error that each code stands for.
var causes = map[Code]error{CodeBusy: ErrBusy, CodeTimeout: context.DeadlineExceeded}

func codeOf(err error) Code {
	for code, cause := range causes {
		if errors.Is(err, cause) {
			return code
		}
	}
	return CodeFailed
}

// DecodeError restores the error that a node or another control plane has sent. The result has that text, and may
// wrap ErrBusy or context.DeadlineExceeded.
func DecodeError(code Code, text string) error {
	if code == "" {
		code = releasedCode(text)
	}
	return &remoteError{text, causes[code]}
}

// releasedCode returns the code of an error of 0.12.0, which sends only the text.
func releasedCode(text string) Code {
	switch {
	case strings.Contains(text, ErrBusy.Error()):
		return CodeBusy
	case strings.HasSuffix(text, context.DeadlineExceeded.Error()):
		return CodeTimeout
	}
	return CodeFailed
}

// remoteError is an error of another process.
type remoteError struct {
	text  string
	cause error
}

func (e *remoteError) Error() string { return e.text }

func (e *remoteError) Unwrap() error { return e.cause }
