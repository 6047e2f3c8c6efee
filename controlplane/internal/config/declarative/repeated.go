package declarative

import (
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/hint"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file refuses a key that an object of a JSON document has twice, as the YAML parser does.

// noteRepeatedIn looks for a repeated key in a JSON value, whose own path is at.
func (s *documentSource) noteRepeatedIn(value []byte, at docPath) {
	if below := hint.RepeatedKey(value); below != nil {
		s.noteRepeated(at, below...)
	}
}

func (s *documentSource) noteRepeated(at docPath, below ...any) {
	if s.repeated == nil {
		s.repeated = slices.Concat(at, docPath(below))
	}
}

// refuseRepeated records an error for a repeated key.
func (f *flattener) refuseRepeated() {
	if f.source.repeated != nil {
		f.addError(f.source.repeated, hint.Repeated)
	}
}

// repeatedError is the same for one of several files, since merging them would hide it.
func (s *sourceFile) repeatedError() error {
	if s.repeated == nil {
		return nil
	}
	return fmt.Errorf("%s: %s: %s", s.position(hint.Steps(s.repeated)), schema.Shorten(s.repeated.String()), hint.Repeated)
}
