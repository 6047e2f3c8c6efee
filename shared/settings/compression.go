package settings

import "slices"

// checkCompressionEncodings refuses a list that is empty or repeats an encoding, and one that nothing turns on.
// If compression is explicitly off, the data plane only warns, so that one setting is enough to turn it off.
// It also only warns of a list that restates the default.
func (l *loader) checkCompressionEncodings() {
	const name = "compression_encodings"
	if l.plane != DataPlane || !l.IsSet(name) {
		return
	}

	encodings := l.List(name)
	if len(encodings) == 0 {
		l.addProblem(name, l.Source(name), "expected at least one of: zstd, br, gzip")
	}
	for i, encoding := range encodings {
		if slices.Contains(encodings[:i], encoding) {
			l.addProblem(name, l.Source(name), "%s is listed twice", encoding)
		}
	}

	isDefault := slices.Equal(encodings, []string{"gzip"})
	if !isDefault && !l.IsSet("compression") && !l.IsSet("nginx_http_gzip") {
		l.addProblem(name, l.Source(name), "has no effect on its own; also set compression = on")
	}
}
