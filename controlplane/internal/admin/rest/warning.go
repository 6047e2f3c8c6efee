package rest

import "strings"

// HeaderWarning carries warnings about a write, one per header line.
const HeaderWarning = "X-Sluice-Warning"

// MaxWarnings limits the number of warning headers.
const MaxWarnings = 8

// HeaderSafe truncates s and replaces characters that are not valid in a header value.
func HeaderSafe(s string) string {
	s = strings.ToValidUTF8(s, "?")
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, s[:min(len(s), 1024)])
}

func (c *Call) warnOfIgnored(parameters []string) {
	if len(parameters) > 0 {
		c.Writer.Header().Add(HeaderWarning, HeaderSafe("ignored query parameters: "+strings.Join(parameters, ", ")))
	}
}

// WarnOfDeprecated sends a schema's deprecation message to the client, and logs it, because clients such as
// decK show no headers.
func (c *Call) WarnOfDeprecated(message string) {
	c.server.o.Logger.Warn("a write uses a deprecated field", "warning", message)
	c.Warn(message)
}

// Warn adds a warning header, unless the response has MaxWarnings.
func (c *Call) Warn(message string) {
	if h := c.Writer.Header(); len(h[HeaderWarning]) < MaxWarnings {
		h.Add(HeaderWarning, HeaderSafe(message))
	}
}
