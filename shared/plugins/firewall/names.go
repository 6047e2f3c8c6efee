package firewall

import (
	"regexp"
	"strings"
	"sync"
	"unicode"
)

// Clients use secrets as names too, so operators see only the parts of a name that look like words.

// maxName is the length limit of a shown name, in bytes.
const maxName = 128

// word matches a word such as line1, userIDs, HTMLPart, s3Key, ETAG, oauth2token or one in a script without capitals.
// It does not match an index, an ID or a random token.
const (
	lower     = `[\p{Ll}\p{Lo}\p{Lm}\p{M}]`
	firstHump = `(?:\p{Lu}?` + lower + `{1,24}|\p{Lu}{2,6}` + lower + `{2,16})`
	nextHump  = `(?:\p{Lu}` + lower + `{1,16}|(?:\p{Lu}{2,6}|[0-9]{1,2}\p{Lu})` + lower + `{2,16})`
	word      = `(?:(?:` + firstHump + nextHump + `{0,5}(?:\p{Lu}{1,5}s?)?|\p{Lu}{1,16})[0-9]{0,2}|[a-z]{2,8}[0-9][a-z]{2,8})`
)

// plainStart matches the whole words with which a name begins.
var plainStart = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:[$@_]{0,2}(?:` + word + `(?:[-_: ]{1,2}|$))+)?`)
})

// lastMember matches the last segment of a name, with the separators around it.
var lastMember = regexp.MustCompile(`[.\[]([^.\[\]]+)\]?$`)

func isIndex(segment string) bool { return strings.Trim(segment, "0123456789") == "" }

// safeName returns a name from the request with * for whatever might be data. As an exclusion, the result matches the
// name. isNarrow is false if the member's own name is lost, so that the result would cover its neighbors too.
func safeName(name string) (safe string, isNarrow bool) {
	for rest := name; rest != ""; {
		end := strings.IndexAny(rest, ".[]")
		if end < 0 {
			end = len(rest)
		}

		segment := rest[:end]
		separator := rest[end:min(end+1, len(rest))]
		rest = rest[len(segment)+len(separator):]
		if len(safe)+len(segment) >= maxName {
			return withLastMember(safe, "", rest)
		}

		switch plain := plainStart().FindString(segment); {
		case plain == segment:
			safe += segment + separator
		case isIndex(segment):
			safe += "*" + separator
		default:
			return withLastMember(safe, plain, separator+rest) // the data may go on, as in an e-mail address or a JWT
		}
	}

	if safe == "" {
		return "*", false
	}
	return safe, hasLetter(strings.TrimPrefix(safe, "json."))
}

// withLastMember ends a name at a wildcard, and adds the last member of the rest if that is plain. start is what is
// kept of the wildcard's segment.
func withLastMember(safe, start, rest string) (_ string, isNarrow bool) {
	safe += start + "*"
	last := lastMember.FindStringSubmatch(rest)
	if last != nil && len(last[1]) < maxName && plainStart().FindString(last[1]) == last[1] {
		return safe + last[0], true
	}
	return safe, start != "" && strings.Trim(rest, "]") == ""
}

// safePath is safeName for a path, of which each segment is a name.
func safePath(path string) (safe string, isNarrow bool) {
	segments := strings.Split(path, "/")
	length := 0
	for i, segment := range segments {
		length += len(segment) + 1
		if length > maxName {
			segments = append(segments[:i], "*")
			break
		}
		if segment != "" {
			segments[i], _ = safeName(segment)
		}
	}

	safe = strings.Join(segments, "/")
	return safe, hasLetter(safe) || !strings.Contains(safe, "*")
}

func hasLetter(text string) bool { return strings.ContainsFunc(text, unicode.IsLetter) }
