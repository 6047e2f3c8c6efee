package grpcweb

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Lets browsers call gRPC services through gRPC-Web.",
	Category: layout.Transformations,
	First:    layout.Paths("proto pass_stripped_path allow_origin_header"),
}
