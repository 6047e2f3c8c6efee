package command

import (
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/shared/settings"
)

// Help returns the text of --help: the commands, the examples (arguments only) and the common flags.
func Help(program, commands string, examples ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: %s [COMMAND] [-c FILE] [--SETTING VALUE ...]\n\nCommands:\n%s\nExamples:\n", program, commands)
	for _, example := range examples {
		fmt.Fprintf(&b, "  %s %s\n", program, example)
	}
	fmt.Fprintf(&b, `
Flags:
  -c, --conf FILE   settings file (default: %s)
  -p, --prefix DIR  working directory
  -v, --version     print the version
  -h, --help        print this help

Run "%s config" to list all settings. Precedence, from lowest to highest:
defaults, the settings file, KONG_<SETTING>, SLUICE_<SETTING>, flags.
`, strings.Join(settings.DefaultFiles, ", then "), program)
	return b.String()
}
