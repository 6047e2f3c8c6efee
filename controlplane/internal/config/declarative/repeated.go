package declarative

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/hint"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file warns of the keys that an object of a JSON document has twice. In YAML they are an error.

// noteRepeatedIn records the repeated keys in a JSON value, whose own path is at.
func (s *documentSource) noteRepeatedIn(value []byte, at docPath) {
	for _, below := range hint.RepeatedKeys(value) {
		s.noteRepeated(at, below...)
	}
}

func (s *documentSource) noteRepeated(at docPath, below ...any) {
	if len(s.repeated) < maxDropped {
		s.repeated = append(s.repeated, slices.Concat(at, docPath(below)))
	}
}

func repeatedWarning(at docPath) string { return schema.Shorten(at.String()) + ": " + hint.Repeated }

func (f *flattener) warnOfRepeated() {
	for _, at := range f.source.repeated {
		f.s.warn(f.source.ctx, repeatedWarning(at))
	}
}

// Warnings returns the warnings about what JSON lacks of the files. They have their files and lines.
func (f *Files) Warnings() (lines []string) {
	for _, s := range f.sources {
		for _, at := range s.repeated {
			lines = append(lines, s.position(hint.Steps(at))+": "+repeatedWarning(at))
		}
	}
	return lines
}

// Warnings is Files.Warnings for what Document lacks.
func (in *Input) Warnings() []string {
	if in.single != nil {
		return nil // the document is the file itself
	}
	return in.files.Warnings()
}
