package aimcpproxy

import (
	"fmt"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/keywords"
)

// ignoredKeywords implements [trait.Plugin.IgnoredInput].
func ignoredKeywords(config object) []trait.IgnoredInput {
	finder := keywords.Finder{Private: true}
	for i, tool := range as[[]any](config["tools"]) {
		for _, name := range []string{"parameters", "request_body", "responses"} {
			field := fmt.Sprintf("config.tools[%d].%s", i+1, name)
			finder.InOpenAPI(field, as[object](tool)[name], keywords.Dialect{Draft: 2020, Nullable: true, BareParameters: true})
		}
	}
	return finder.Found
}
