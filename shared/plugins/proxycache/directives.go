package proxycache

import (
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// unset is the value of an absent directive.
const unset = -1

// directives holds the Cache-Control directives that the cache uses. Durations are in seconds, or
// unset.
type directives struct {
	noStore, noCache, private, public  bool
	onlyIfCached, mustRevalidate       bool
	proxyRevalidate, mustUnderstand    bool
	staleWhileRevalidate, staleIfError int64
	maxAge, sharedMaxAge               int64
	maxStale, minFresh                 int64
}

// parseDirectives parses all Cache-Control headers. It does not allocate.
func parseDirectives(h *pdk.Header) directives {
	d := directives{maxAge: unset, sharedMaxAge: unset, maxStale: unset, minFresh: unset, staleWhileRevalidate: unset, staleIfError: unset}
	fields := h.Fields()
	for i := range fields {
		if !pdk.EqualFold(fields[i].Name, "Cache-Control") {
			continue
		}
		rest := fields[i].Value
		unterminated := false
		for rest != "" {
			var part string
			part, rest = nextDirective(rest, &unterminated)
			name, value, hasValue := strings.Cut(part, "=")
			d.set(strings.TrimSpace(name), strings.Trim(strings.TrimSpace(value), `"`), hasValue)
		}
	}
	return d
}

// nextDirective splits s at the first unquoted comma. An unterminated quote is treated as a literal, so
// that it cannot hide a following no-store. After one such quote, all later quotes are unterminated
// too. *unterminated records this, to avoid scanning to the end of s for each of them.
func nextDirective(s string, unterminated *bool) (part, rest string) {
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == ',':
			return s[:i], s[i+1:]
		case s[i] == '"' && !*unterminated:
			end := closingQuote(s[i:])
			*unterminated = end == 0
			i += end
		}
	}
	return s, ""
}

// closingQuote returns the index of the quote that closes the one at s[0], or 0 if there is none.
func closingQuote(s string) int {
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++ // skip the escaped character
		case '"':
			return i
		}
	}
	return 0
}

func (d *directives) set(name, value string, hasValue bool) {
	switch {
	case pdk.EqualFold(name, "no-store"):
		d.noStore = true
	case pdk.EqualFold(name, "no-cache"):
		d.noCache = true
	case pdk.EqualFold(name, "private"):
		d.private = true
	case pdk.EqualFold(name, "public"):
		d.public = true
	case pdk.EqualFold(name, "only-if-cached"):
		d.onlyIfCached = true
	case pdk.EqualFold(name, "must-revalidate"):
		d.mustRevalidate = true
	case pdk.EqualFold(name, "proxy-revalidate"):
		d.proxyRevalidate = true
	case pdk.EqualFold(name, "must-understand"):
		d.mustUnderstand = true
	case pdk.EqualFold(name, "stale-while-revalidate"):
		d.staleWhileRevalidate = seconds(value)
	case pdk.EqualFold(name, "stale-if-error"):
		d.staleIfError = seconds(value)
	case pdk.EqualFold(name, "max-age"):
		d.maxAge = seconds(value)
	case pdk.EqualFold(name, "s-maxage"):
		d.sharedMaxAge = seconds(value)
	case pdk.EqualFold(name, "max-stale"):
		d.maxStale = math.MaxInt32 // without a value, any staleness is accepted
		if hasValue {
			d.maxStale = seconds(value)
		}
	case pdk.EqualFold(name, "min-fresh"):
		d.minFresh = seconds(value)
	}
}

// isPublic reports whether a response is meant for all users. s-maxage=0 says that shared caches must not reuse it.
func (d *directives) isPublic() bool { return d.public || d.sharedMaxAge > 0 }

// seconds parses a delta-seconds value. An invalid value is treated as 0, the conservative choice.
func seconds(s string) (n int64) {
	for _, c := range []byte(s) {
		if c < '0' || c > '9' {
			return 0
		}
		n = min(10*n+int64(c-'0'), math.MaxInt32)
	}
	return n
}

// duration converts the value of a directive. It returns 0 for unset.
func duration(seconds int64) time.Duration { return time.Duration(max(0, seconds)) * time.Second }

// lifetime returns the freshness lifetime of a response in seconds (RFC 9111, section 4.2.1), or unset
// if it states none.
func (d *directives) lifetime(h *pdk.Header, now time.Time) int64 {
	switch {
	case d.sharedMaxAge != unset:
		return d.sharedMaxAge
	case d.maxAge != unset:
		return d.maxAge
	case !h.Has("Expires"):
		return unset
	}
	expires, ok := parseDate(h.Get("Expires"))
	if !ok || h.Count("Expires") > 1 {
		return 0
	}
	if date, ok := parseDate(h.Get("Date")); ok {
		now = date
	}
	return min(max(0, expires.Unix()-now.Unix()), math.MaxInt32)
}

// initialAge returns the age in seconds of a response that arrived at now, delay after its request
// (RFC 9111, section 4.2.3).
func initialAge(h *pdk.Header, now time.Time, delay time.Duration) int64 {
	first, _, _ := strings.Cut(h.Get("Age"), ",")
	age := seconds(strings.TrimSpace(first)) + int64(delay/time.Second)
	if date, ok := parseDate(h.Get("Date")); ok {
		age = max(age, now.Unix()-date.Unix()-1) // Date is rounded down, which alone can account for a second
	}
	return min(age, math.MaxInt32)
}

// parseDate parses the three formats of an HTTP date. It compares lengths because time.Parse also
// accepts extra spaces and missing digits.
func parseDate(s string) (time.Time, bool) {
	for _, layout := range [...]string{http.TimeFormat, "Monday, 02-Jan-06 15:04:05 GMT", time.ANSIC} {
		var buffer [40]byte
		if t, err := time.Parse(layout, s); err == nil && len(t.AppendFormat(buffer[:0], layout)) == len(s) {
			return t, true
		}
	}
	return time.Time{}, false
}
