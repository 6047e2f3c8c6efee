package kit

import (
	"strconv"
	"strings"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/ops"
)

// grpcNames are the names of the codes of gRPC.
var grpcNames = [...]string{ //nolint:gochecknoglobals // a constant
	"OK", "Canceled", "Unknown", "InvalidArgument", "DeadlineExceeded", "NotFound", "AlreadyExists", "PermissionDenied", "ResourceExhausted",
	"FailedPrecondition", "Aborted", "OutOfRange", "Unimplemented", "Internal", "Unavailable", "DataLoss", "Unauthenticated",
}

// isCall tells whether an answer is one to a gRPC call: by its own type, or else by the
// request's.
func isCall(x *pdk.Exchange) bool {
	if h := &x.Response.Header; h.Has("Content-Type") {
		return speaksGRPC(h)
	}
	return x.IsGRPC()
}

func speaksGRPC(h *pdk.Header) bool {
	return strings.HasPrefix(h.Get("Content-Type"), "application/grpc")
}

// callBody sets the status and the message of an answer to a gRPC call, and returns the body
// that is left: that of an answer which says itself that it is gRPC.
func (c call) callBody(status int, body glua.LValue) glua.LString {
	h := &c.s.x.Response.Header
	speaks := speaksGRPC(h)
	if t, ok := body.(*glua.LTable); ok {
		if speaks {
			c.errorf("table body encoding with gRPC is not supported")
		}
		body = t.RawGetString("message")
	}
	text, said := body.(glua.LString)
	if said && !speaks {
		h.Set("grpc-message", ops.SingleLine(string(text)))
		text = ""
	}
	if code := pdk.GRPCStatus(status); !h.Has("grpc-status") {
		h.Set("grpc-status", strconv.Itoa(code))
		if !h.Has("grpc-message") {
			h.Set("grpc-message", grpcNames[code])
		}
	}
	return text
}
