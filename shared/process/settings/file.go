package settings

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/bom"
)

// lineEnds converts CRLF and CR to LF. It also drops byte order marks in the middle of concatenated
// files.
var lineEnds = strings.NewReplacer("\r\n\ufeff", "\n", "\n\ufeff", "\n", "\r\n", "\n", "\r", "\n")

// decodeText returns UTF-8 with LF line ends.
func decodeText(text string) string { return lineEnds.Replace(bom.Decode(text)) }

// fileLine is a line of a kong.conf file.
type fileLine struct {
	number    int
	key, text string
	// touchesComment is set if a # follows the value without a space, as in "ab#cd".
	// startsWithComment is set if a # and a word stand in place of the value, as in "#cd".
	touchesComment, startsWithComment bool
}

// mayBeCutShort reports whether the line's comment may have been meant as a part of the value of k.
func (l fileLine) mayBeCutShort(k *Key) bool {
	isFreeText := slices.Contains([]Kind{String, List, Labels, URL, Path, Log, PEM, PEMs, AESKey, Directive}, k.Kind) && len(k.OneOf) == 0
	return (isFreeText && l.touchesComment) || (k.Secret && l.startsWithComment)
}

// parseFile parses `key = value` lines. An unescaped # starts a comment. Malformed lines are returned
// in bad, with their first word as the key.
func parseFile(text string) (lines, bad []fileLine) {
	for i, whole := range strings.Split(decodeText(text), "\n") {
		content, comment := cutComment(whole)
		line := strings.TrimSpace(content)
		touchesComment := comment != "" && line != "" && strings.HasSuffix(content, line)
		if n := len(lines) - 1; n >= 0 && lines[n].continues() {
			lines[n].text = strings.TrimSuffix(lines[n].text, `\`) + line
			lines[n].touchesComment = touchesComment
			continue
		}
		if line == "" {
			continue
		}

		key, value, ok := strings.Cut(line, "=")
		key = normalizeKey(strings.TrimSpace(key))
		if !ok || key == "" || strings.ContainsAny(key, " \t:") {
			if end := strings.IndexAny(key, " \t:"); end >= 0 {
				key = key[:end]
			}
			bad = append(bad, fileLine{number: i + 1, key: key})
			continue
		}

		commentIsOneWord := len(strings.Fields(comment)) == 1 && strings.Trim(comment, "# \t") != ""
		lines = append(lines, fileLine{
			number:            i + 1,
			key:               key,
			text:              strings.TrimSpace(value),
			touchesComment:    touchesComment && value != "",
			startsWithComment: value == "" && commentIsOneWord,
		})
	}

	return lines, bad
}

// normalizeKey returns a setting's name in lower case and with underscores for hyphens.
func normalizeKey(key string) string { return strings.ToLower(strings.ReplaceAll(key, "-", "_")) }

// isKongFile reports whether a settings file, or the file that it links to, has "kong" in its name. Kong
// skips unknown keys, so such a file may have them.
func isKongFile(path string) bool {
	target, _ := filepath.EvalSymlinks(path) // a pipe has none
	names := filepath.Base(path) + " " + filepath.Base(target)
	return strings.Contains(strings.ToLower(names), "kong")
}

// continues reports whether the value continues on the next line. Only JSON values can, because others,
// such as passwords, may end in a backslash.
func (l fileLine) continues() bool {
	return matchesAnyPattern("admin_gui_*_conf", l.key) && strings.HasSuffix(l.text, `\`)
}

// cutComment splits a line before its first unescaped #.
func cutComment(line string) (content, comment string) {
	for i := range len(line) {
		if line[i] == '#' && (i == 0 || line[i-1] != '\\') {
			return line[:i], line[i:]
		}
	}
	return line, ""
}
