package responsetransformer

import "github.com/sluice-gateway/sluice/shared/schema"

var responseTransformerDescriptions = schema.Descriptions{
	"config.remove.headers":  "Response headers to remove, by whole name in any case. There are no wildcards.",
	"config.rename.headers":  "Response headers to rename, as old:new.",
	"config.replace.headers": "Response headers to overwrite, as name:value. A missing header is not added.",
	"config.add.headers":     "Response headers to set, as name:value. One that the response already had is not set, even if remove lists it: use replace for that.",
	"config.append.headers":  "Response headers to add, as name:value. The upstream's own values are sent too.",
	"config.remove.json":     "JSON members to remove. They reach into lists, and a.b is also a path.",
	"config.rename.json":     "Top-level members to rename in a JSON object, as old:new.",
	"config.replace.json":    "JSON members to overwrite if present, as name:value. They reach into lists, and a.b is also a path.",
	"config.add.json":        "Top-level members to set if absent from a JSON object, as name:value.",
	"config.append.json":     "Values to add to those of top-level members in a JSON object, as name:value.",
	"config.allow.json":      "Members of a JSON body to keep. If any are listed, all others are removed.",
}
