package responsetransformer

import "github.com/sluice-gateway/sluice/shared/schema"

var responseTransformerDescriptions = schema.Descriptions{
	"config.*.json":    "Top-level members of a JSON body.",
	"config.*.headers": "Response headers.",
}
