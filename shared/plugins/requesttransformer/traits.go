package requesttransformer

import (
	"regexp"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var traits = trait.Plugin{
	SendsSecrets:     trait.ToService,
	ReachesOnlyByLua: true,
	SecretAccess:     trait.Reads,
	RedirectsIf:      changesHostOrPath,
	IgnoredInput:     layout.RemovedResponseHeader,
	Denials:          denial.Declare(removed("headers"), removed("querystring"), removed("body")),
}

// removed describes the list that removes from one part of the request.
func removed(part string) denial.List {
	return denial.List{
		Field:       "config.remove." + part,
		Removes:     true,
		IgnoresCase: part == "headers",
		Overwritten: []string{"config.rename." + part, "config.replace." + part},
		Only:        "config.allow." + part,
	}
}

var hostEntry = regexp.MustCompile(`(?i)(^|:)\s*host\s*(:|$)|^\{vault://`)

// changesHostOrPath reports whether a transformer may select another application on the service's server.
func changesHostOrPath(o schema.Object) bool {
	for _, action := range []string{"add", "append", "replace", "rename"} {
		if trait.AnyString(schema.Get(o, "config."+action+".headers"), hostEntry.MatchString) {
			return true
		}
	}
	return schema.Get(o, "config.replace.uri") != nil
}
