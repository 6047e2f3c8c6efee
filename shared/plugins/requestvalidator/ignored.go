package requestvalidator

import (
	"cmp"
	"fmt"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk/validation"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/keywords"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var draftNumbers = map[string]int{"draft6": 6, "draft7": 7, "draft201909": 2019, "draft202012": 2020}

// ignoredKeywords implements [trait.Plugin.IgnoredInput].
func ignoredKeywords(config schema.Object) []trait.IgnoredInput {
	version := schema.GetString(config, "version")
	dialect := keywords.Dialect{Draft: cmp.Or(draftNumbers[version], 4)}
	dialect.ArrayLengths = dialect.Draft == 4 && config["array_length_compat"] != false

	var finder keywords.Finder
	check := func(field string, source any) {
		if text, _ := source.(string); text != "" {
			document, _ := validation.DecodeJSON([]byte(text)) // validation reports the error
			finder.InSchema(field, document, dialect)
		}
	}

	if version != "kong" {
		check("config.body_schema", config["body_schema"])
	}
	parameters, _ := config["parameter_schema"].([]any)
	for i, element := range parameters {
		parameter, _ := element.(schema.Object)
		check(fmt.Sprintf("config.parameter_schema[%d].schema", i+1), parameter["schema"])
	}
	return finder.Found
}
