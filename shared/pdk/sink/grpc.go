package sink

import "context"

// Sender sends each body in one call to a server.
type Sender interface {
	Send(ctx context.Context, body []byte) error
	Close() error
}

// GRPCHost is implemented by the Env of a data plane, because this module does not depend on gRPC.
type GRPCHost interface {
	// NewGRPCSink returns a Sender of encoded messages to a unary method. It uses the options URL, whose
	// scheme is grpc or grpcs, Header, TrustedRoots and OnSuccess, and the sum of the first three timeouts.
	NewGRPCSink(method string, o HTTPOptions) Sender
}
