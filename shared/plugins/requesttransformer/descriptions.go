package requesttransformer

import "github.com/sluice-gateway/sluice/shared/schema"

var requestTransformerDescriptions = schema.Descriptions{
	"config.remove.headers":      "Request headers to remove, by whole name in any case. There are no wildcards.",
	"config.rename.headers":      "Request headers to rename, as old:new. If old is absent, a header named new passes unchanged.",
	"config.replace.headers":     "Request headers to overwrite, as name:value. A missing header is not added.",
	"config.add.headers":         "Request headers to set if absent, as name:value. The client's own value wins, unless remove or replace lists the header too.",
	"config.append.headers":      "Request headers to add, as name:value. The client's own values are sent too.",
	"config.remove.querystring":  "Query parameters to remove, by exact name.",
	"config.rename.querystring":  "Query parameters to rename, as old:new.",
	"config.replace.querystring": "Query parameters to overwrite, as name:value. A missing parameter is not added.",
	"config.add.querystring":     "Query parameters to set if absent, as name:value. The client's own value wins, unless remove or replace lists the parameter too.",
	"config.append.querystring":  "Query parameters to add, as name:value. The client's own values are sent too.",
	"config.remove.body":         "Fields to remove from a JSON, form or multipart body; other types pass. They reach into JSON lists, and a.b is also a path.",
	"config.rename.body":         "Top-level fields to rename in a JSON, form or multipart body, as old:new.",
	"config.replace.body":        "Fields to overwrite if present, as name:value. They reach into JSON lists, and a.b is also a path.",
	"config.add.body":            "Top-level fields to set if absent from a JSON, form or multipart body, as name:value.",
	"config.append.body":         "Values to add to those of top-level fields in a JSON or form body, as name:value.",
}
