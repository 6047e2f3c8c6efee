package requesttransformer

import "github.com/sluice-gateway/sluice/shared/schema"

var requestTransformerDescriptions = schema.Descriptions{
	"config.*.body":        "Fields of a JSON, form or multipart body.",
	"config.*.headers":     "Request headers.",
	"config.*.querystring": "Query parameters.",
}
