package hint

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	// unitWord finds a field's unit, which is the first that its description names. "Unix seconds" and
	// "10 seconds" do not count.
	unitWord = regexp.MustCompile(`(?:^|[^x\d] )(milliseconds|seconds|minutes|days|bytes)\b`)
	quantity = regexp.MustCompile(`^(-?\d+(?:\.\d+)?) ?([a-z]*)$`)

	leadingZero = regexp.MustCompile(`^[-+]?0[\d_]+$`)
)

// The units of time in milliseconds, and of size in bytes. As in nginx, sizes are powers of 1024.
var (
	timeUnits = map[string]float64{
		"ms": 1, "milliseconds": 1, "s": 1e3, "sec": 1e3, "seconds": 1e3, "m": 60e3, "min": 60e3, "minutes": 60e3,
		"h": 3600e3, "hours": 3600e3, "d": 86400e3, "days": 86400e3,
	}
	sizeUnits = map[string]float64{
		"b": 1, "bytes": 1, "k": 1 << 10, "kb": 1 << 10, "kib": 1 << 10, "m": 1 << 20, "mb": 1 << 20, "mib": 1 << 20,
		"g": 1 << 30, "gb": 1 << 30, "gib": 1 << 30,
	}
)

// forNumber returns the hint for a string in a numeric field.
func forNumber(t schema.Type, description, value string) string {
	if !strings.ContainsAny(value, "0123456789") {
		return "" // the error says it all
	}
	if leadingZero.MatchString(value) {
		return "write the number without quotes or a leading zero, which can mean octal"
	}
	if m := quantity.FindStringSubmatch(value); m != nil && m[2] == "" {
		return "write the number without quotes"
	}
	m := unitWord.FindStringSubmatch(strings.ToLower(description))
	if m == nil {
		return strings.TrimSpace("write a plain number. " + description)
	}
	unit := m[1]
	n, ok := convert(strings.ToLower(value), unit)
	fits := t == schema.Number || n == math.Trunc(n)
	if !ok || !fits {
		return "write a number of " + unit
	}
	return "write " + strconv.FormatFloat(n, 'f', -1, 64) + ", in " + unit
}

// convert expresses a duration or size, such as "30s", in a unit.
func convert(value, unit string) (n float64, ok bool) {
	units := timeUnits
	if unit == "bytes" {
		units = sizeUnits
	} else if d, err := time.ParseDuration(value); err == nil {
		return float64(d) / float64(time.Millisecond) / units[unit], true
	}
	m := quantity.FindStringSubmatch(value)
	if m == nil || units[m[2]] == 0 {
		return 0, false
	}
	n, err := strconv.ParseFloat(m[1], 64)
	return n * units[m[2]] / units[unit], err == nil
}
