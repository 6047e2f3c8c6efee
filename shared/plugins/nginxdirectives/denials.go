package nginxdirectives

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Directives are compared as text, in whichever block they are.
var denials = []trait.Denial{
	{Field: "the directive deny", Read: readDenied},
	{Field: "the directives allow and deny all", Allows: true, Read: readAllowList},
	removalBy("proxy_hide_header"),
	removalBy("more_clear_headers"),
	removalBy("more_clear_input_headers"),
}

func removalBy(directive string) trait.Denial {
	read := func(plugin schema.Object) trait.Denied { return denial.Of(argumentsOf(plugin, directive)) }
	return trait.Denial{Field: "the directive " + directive, Removes: true, Read: read}
}

func readDenied(plugin schema.Object) trait.Denied {
	addresses := argumentsOf(plugin, "deny")
	if !slices.Contains(addresses, "all") {
		return denial.Of(addresses)
	}

	names := denial.Of(slices.DeleteFunc(addresses, func(address string) bool { return address == "all" }))
	names.Only = append(argumentsOf(plugin, "allow"), "") // never empty, which would let all pass
	slices.Sort(names.Only)
	return names
}

func readAllowList(plugin schema.Object) trait.Denied {
	allowed := argumentsOf(plugin, "allow")
	allowsAll := slices.Contains(allowed, "all")
	deniesOthers := slices.Contains(argumentsOf(plugin, "deny"), "all")
	return denial.AllowList{IsStated: allowsAll || deniesOthers, Restricts: deniesOthers && len(allowed) > 0 && !allowsAll}
}

// argumentsOf returns those of each directive with a name, in lower case.
func argumentsOf(plugin schema.Object, name string) (arguments []string) {
	for _, block := range []string{"config.http", "config.server", "config.location"} {
		for _, directive := range denial.Records(schema.Get(plugin, block)) {
			if directive["name"] != name {
				continue
			}
			for _, argument := range denial.Strings(directive["args"]) {
				arguments = append(arguments, strings.ToLower(argument))
			}
		}
	}
	return arguments
}
