package settings

import (
	"fmt"
	"strings"
)

// exampleWidth is the maximum line length of an example file.
const exampleWidth = 100

// Example returns a file in kong.conf syntax that documents every setting of a plane, with its valid
// values and its default. All lines are commented out.
func Example(plane Plane, program string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Settings of %s, in the syntax of kong.conf.\n#\n", program)
	b.WriteString("# Lines that start with # are comments, and the values shown are the defaults. To change a setting,\n" +
		"# remove the # and edit the value. Environment variables (SLUICE_ or KONG_ plus the key in upper\n" +
		"# case) and flags (--key value) override this file.\n")

	listed := Keys(plane)
	if plane == BothPlanes {
		listed = singleProcessKeys()
	}

	for _, k := range listed {
		b.WriteString("\n")
		text := k.Description
		if len(k.OneOf) > 0 {
			text += " " + oneOfPrefix(&k) + strings.Join(k.OneOf, ", ") + "."
		}
		if k.Min != 0 || k.Max != 0 {
			text += fmt.Sprintf(" From %d to %d.", k.Min, k.Max)
		}
		if form := syntaxHints[k.Kind]; form != "" {
			text += " " + form
		}
		if len(k.Also) > 0 {
			text += " Also " + strings.Join(k.Also, ", ") + "."
		}
		if k.Own {
			text += " Kong has no such setting."
		}

		for _, line := range wrapLines(text, exampleWidth-2) {
			b.WriteString("# " + line + "\n")
		}
		b.WriteString(strings.TrimRight("#"+k.Name+" = "+strings.ReplaceAll(k.Default, "#", `\#`), " ") + "\n")
	}
	return b.String()
}

func oneOfPrefix(k *Key) string {
	if k.Kind == List {
		return "A list of: "
	}
	return "One of: "
}

// syntaxHints describe the syntax of the kinds for which it is not obvious.
var syntaxHints = map[Kind]string{
	Bool:      "on or off.",
	Share:     "A number from 0 to 1.",
	Duration:  "Seconds, or a duration such as 500ms, 30s, 5m, 1h or 1d.",
	Size:      "Bytes, or a size such as 8k, 10m or 1g.",
	Buffers:   "A number and a size, such as 4 8k.",
	Networks:  "IP addresses and CIDR ranges, separated by commas.",
	Labels:    "Pairs, separated by commas.",
	Listeners: "off, or addresses with flags, separated by commas: ip:port, unix:/path; ssl, http2, proxy_protocol, reuseport, backlog=N.",
	Address:   "host:port, or several separated by commas.",
	URL:       "Begins with http:// or https://.",
	PEM:       "A path, inline PEM, or base64-encoded PEM.",
	Directive: "Written as in nginx; each block has its own value.",
	PEMs:      "Paths, separated by commas, or PEM text.",
}

// wrapLines breaks text into lines of at most width characters, between words.
func wrapLines(text string, width int) []string {
	var lines []string
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && len(line)+1+len(word) > width {
			lines = append(lines, line)
			line = ""
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return append(lines, line)
}
