package review

import (
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
)

// maxWarnings is the number of warnings of one sort that a document or dump gets. They are sent as headers.
const maxWarnings = 8

// Warning is an effect of a valid document, or a gap in a dump, that its author may not expect. It has no secret.
type Warning struct {
	// Origin is zero unless the warning is about a declared entity.
	Origin  Origin
	Message string
}

// Origin is the position in a document of the entity that caused a write.
type Origin struct {
	Kind  string
	Index int
	// Field is set if only a field of that entity stands for the written one, as in a certificate's "snis.2".
	Field string
}

// Warnings keeps the first warnings of each format, and counts the others.
type Warnings struct {
	kept    []Warning
	formats []string // of kept
	counts  map[string]int
}

// Has reports whether a warning with the format was added.
func (l *Warnings) Has(format string) bool { return l.counts[format] > 0 }

// Add adds a warning. It formats only those that it keeps.
func (l *Warnings) Add(origin Origin, format string, args ...any) {
	if l.counts[format] >= maxWarnings {
		l.counts[format]++
		return
	}
	l.addOfSort(format, Warning{origin, fmt.Sprintf(format, args...)})
}

// addOfSort adds a warning that is counted with those that have the given format.
func (l *Warnings) addOfSort(format string, w Warning) {
	if l.counts == nil {
		l.counts = map[string]int{}
	}
	l.counts[format]++
	if l.counts[format] <= maxWarnings {
		l.kept = append(l.kept, w)
		l.formats = append(l.formats, format)
	}
}

// SendTo does nothing if warn is nil.
func (l *Warnings) SendTo(warn func(Warning)) {
	if warn == nil {
		return
	}
	for i, w := range l.kept {
		more := l.counts[l.formats[i]] - maxWarnings
		if more > 0 && !slices.Contains(l.formats[i+1:], l.formats[i]) {
			w.Message += fmt.Sprintf(" (and %d more like this)", more)
		}
		warn(w)
	}
}

// Describe identifies an entity in a message. name may be "".
func Describe(ref model.Ref, name string) string {
	if name == "" {
		return ref.Kind + " " + ref.ID
	}
	return fmt.Sprintf("%s %.100q (id = %s)", ref.Kind, name, ref.ID)
}
