package grpcgateway

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Transcodes HTTP and JSON to gRPC, using a .proto file.",
	Category: layout.Transformations,
	First:    layout.Paths("proto"),
}
