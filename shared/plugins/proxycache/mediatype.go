package proxycache

import (
	"mime"
	"strings"
)

// mediaType is a parsed content type from the config or from a response.
type mediaType struct {
	major, minor string
	parameters   map[string]string
}

// parseMediaType parses a value such as "text/plain; charset=utf-8". ok is false if it is invalid.
func parseMediaType(s string) (m mediaType, ok bool) {
	full, parameters, err := mime.ParseMediaType(s)
	if err != nil || strings.HasSuffix(s, ";") {
		return m, false
	}
	m.major, m.minor, ok = strings.Cut(full, "/")
	m.parameters = parameters
	return m, ok && m.major != "" && m.minor != ""
}

// matches reports whether a response's type matches the configured type m. "*" matches any type or
// subtype, and the parameters must be equal.
func (m *mediaType) matches(actual *mediaType) bool {
	majorMatches := m.major == "*" || m.major == actual.major
	minorMatches := m.minor == "*" || m.minor == actual.minor
	if !majorMatches || !minorMatches || len(m.parameters) != len(actual.parameters) {
		return false
	}
	for name, value := range m.parameters {
		if other, ok := actual.parameters[name]; !ok || !strings.EqualFold(other, value) {
			return false
		}
	}
	return true
}
