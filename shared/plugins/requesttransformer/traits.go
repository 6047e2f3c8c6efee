package requesttransformer

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var traits = trait.Plugin{
	Cloneable: true,

	SendsSecrets:     trait.ToService,
	ReachesOnlyByLua: true,
	SecretAccess:     trait.Reads,
	Credentials:      secretNames,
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

// templateNames matches the names that a template reads, as in $(headers["x-key"]).
var templateNames = regexp.MustCompile(`[\w-]+`)

// secretNames implements trait.Plugin.Credentials. An entry sets a credential if its name suggests one, or that of its
// source does. Values from a vault are masked under any name.
func secretNames(config json.RawMessage) trait.Credentials {
	var names []string
	for _, part := range []string{"headers", "querystring", "body"} {
		for _, entry := range trait.ConfigStrings(config, "add."+part, "append."+part, "replace."+part) {
			name, value, _ := strings.Cut(entry, ":")
			if setsCredential(name, value) {
				names = append(names, name)
			}
		}
		for _, entry := range trait.ConfigStrings(config, "rename."+part) {
			from, to, _ := strings.Cut(entry, ":")
			if holdsCredential(from) || trait.SuggestsCredential(to) {
				names = append(names, from, strings.TrimSpace(to))
			}
		}
	}
	for _, uri := range trait.ConfigStrings(config, "replace.uri") {
		_, query, _ := strings.Cut(uri, "?")
		for arg := range strings.SplitSeq(query, "&") {
			if name, value, _ := strings.Cut(arg, "="); setsCredential(name, value) {
				names = append(names, name)
			}
		}
	}
	return trait.Credentials{Local: names}
}

func holdsCredential(name string) bool {
	return trait.SuggestsCredential(name) || strings.EqualFold(name, "cookie")
}

func setsCredential(name, value string) bool {
	value = strings.ReplaceAll(value, "access_token.claims", "") // a claim is not the token
	copiesOne := strings.Contains(value, "$(") && slices.ContainsFunc(templateNames.FindAllString(value, -1), holdsCredential)
	return copiesOne || trait.SuggestsCredential(name)
}
