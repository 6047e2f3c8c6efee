package zipkin

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
)

// maxClientTags is the maximum number of tags that a client may add.
const maxClientTags = 100

// tags holds the tags of a span, with unique names.
type tags []pdk.Field

func (t *tags) set(name, value string) {
	for i := range *t {
		if (*t)[i].Name == name {
			(*t)[i].Value = value
			return
		}
	}
	*t = append(*t, pdk.Field{Name: name, Value: value})
}

// appendJSON appends the "tags" member. Empty values are skipped, as Zipkin requires.
func (t tags) appendJSON(b []byte) []byte {
	first := true
	for i := range t {
		if t[i].Value == "" {
			continue
		}
		if first {
			b = append(b, `,"tags":{`...)
		} else {
			b = append(b, ',')
		}
		first = false
		b = append(record.AppendString(b, t[i].Name), ':')
		b = record.AppendString(b, t[i].Value)
	}

	if first {
		return b
	}
	return append(b, '}')
}

// addClientTags adds the tags from the client's header. It returns how many were invalid, over the
// limit, or reserved: a client must not falsify what the gateway reports, such as the path or the consumer.
func (t *tags) addClientTags(lines []string) (bad int) {
	left := maxClientTags
	own := *t
	for _, line := range lines {
		for item := range strings.SplitSeq(line, ";") {
			if item == "" {
				continue
			}
			name, value, ok := parseTag(item)
			reserved := strings.HasPrefix(name, "kong.") || slices.ContainsFunc(own, func(f pdk.Field) bool { return f.Name == name })
			if !ok || reserved || left == 0 {
				bad++
				continue
			}
			t.set(name, value)
			left--
		}
	}
	return bad
}

const spaces = " \t\n\v\f\r"

// parseTag parses name=value. Whitespace around the name and the value is ignored, and a name cannot
// contain whitespace. As in Kong, the last "=" ends the name if there are several.
func parseTag(s string) (name, value string, ok bool) {
	s = strings.Trim(s, spaces)
	end := strings.IndexAny(s, spaces)
	if end < 0 {
		end = len(s)
	} else if rest, found := strings.CutPrefix(strings.TrimLeft(s[end:], spaces), "="); found && end > 0 {
		value = strings.TrimLeft(rest, spaces)
		if value != "" {
			return s[:end], value, true
		}
	}

	for i := end - 1; i > 0; i-- {
		if s[i] == '=' {
			value = strings.TrimLeft(s[i+1:], spaces)
			if value != "" {
				return s[:i], value, true
			}
		}
	}
	return "", "", false
}
