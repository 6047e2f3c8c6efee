package oasvalidation

import (
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk/validation/openapi"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/keywords"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// ignoredKeywords implements [trait.Plugin.IgnoredInput].
func ignoredKeywords(config schema.Object) []trait.IgnoredInput {
	root, _ := openapi.Parse(schema.GetString(config, "api_spec"), config["api_spec_encoded"] != false) // validation reports the error
	isV31 := strings.HasPrefix(fmt.Sprint(root["openapi"]), "3.1")

	var finder keywords.Finder
	finder.InOpenAPI("config.api_spec", root, keywords.Dialect{Draft: 2020, Nullable: true, LoneRef: !isV31, BareParameters: root["openapi"] == nil})
	return finder.Found
}
