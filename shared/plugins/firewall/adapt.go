package firewall

import (
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/nginxconf/seclang"
)

// adaptCoreRule applies the defaults for APIs that SecLang cannot express to a directive of the Core Rule Set. The rules
// keep their IDs, and so their exclusions.
func adaptCoreRule(d seclang.Directive) seclang.Directive {
	if !d.Is("SecRule") {
		return d
	}
	d.Args = slices.Clone(d.Args)

	// Most rules see only the text of XML.
	if strings.Contains(d.Args[0], "XML:/*") && !strings.Contains(d.Args[0], "XML:"+attributesKey) {
		d.Args[0] += "|XML:" + attributesKey
	}

	switch operator := d.Args[1]; {
	case operator == "@pmFromFile restricted-files.data", operator == "@pmFromFile ai-critical-artifacts.data":
		d.Args[1] = "@rx " + wholeNamesPattern(strings.TrimPrefix(operator, "@pmFromFile "))
	case strings.HasPrefix(operator, `@rx (?i)\[?\$(?:`):
		// 942290 lists MongoDB's operators. $expand is not $exp, and $top=5 and /$count are OData's.
		operators := strings.TrimSuffix(strings.TrimPrefix(operator, `@rx (?i)\[?`), `\]?`)
		d.Args[1] = `@rx (?i)(?:^|[^/])` + operators + `(?:[^\w=]|$)`
	}

	// Coraza lets ^ and $ match at every line, which the Core Rule Set does not expect.
	d.Args[1] = strings.Replace(d.Args[1], "@rx ", "@rx (?-m)", 1)
	return d
}

// wholeNamesPattern turns a list of the Core Rule Set into a pattern for paths. An entry must begin a segment, and must not
// end within a word: .git/ matches /.git/config, but not /shop.git/info/refs.
func wholeNamesPattern(list string) string {
	var anywhere, atRoot, atSegment []string
	for line := range strings.Lines(mustRead(coreFolder + "/" + list)) {
		entry := strings.ToLower(strings.TrimSpace(line))
		pattern := regexp.QuoteMeta(strings.TrimPrefix(entry, "/"))

		switch {
		case entry == "", strings.HasPrefix(entry, "#"):
		case strings.HasPrefix(entry, ".sql."): // the extensions of dumps
			anywhere = append(anywhere, pattern)
		case entry == ".env": // also an extension
			anywhere = append(anywhere, pattern+`\b`)
		case entry == "/proc/", entry == "/sys/": // Vault has /v1/sys/
			atRoot = append(atRoot, pattern)
		case entry[len(entry)-1] >= 'a' && entry[len(entry)-1] <= 'z':
			atSegment = append(atSegment, pattern+`(?:[^a-z]|$)`)
		default:
			atSegment = append(atSegment, pattern)
		}
	}

	slices.Sort(atSegment) // so that the alternatives share their prefixes
	for _, pattern := range atRoot {
		anywhere = append(anywhere, "^/"+pattern)
	}
	return "(?i)" + strings.Join(append(anywhere, "/(?:"+strings.Join(atSegment, "|")+")"), "|")
}
