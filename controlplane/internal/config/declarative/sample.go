package declarative

import (
	"errors"
	"maps"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	// sampleInterval is the number of entities that are skipped after a valid sample.
	sampleInterval = 256
	// Entities above maxSampleBytes, or with regular expressions above maxSampleRegex instructions, are
	// not sampled. The catalog validates them and limits their total cost.
	maxSampleBytes = 4 << 10
	maxSampleRegex = 1000
)

// sampler validates a sample of a large document's entities during flattening, so that a document full
// of invalid entities is rejected early. The catalog cannot do that, because it starts validating only
// after the whole document is read. After an invalid entity, the sampler also checks the next one.
type sampler struct {
	op schema.Op
	// skip is the number of entities before the next sample, by kind.
	skip     map[*entity.Def]int
	rejected bulk.ReplaceError
}

func newSampler(stored bool) *sampler {
	s := &sampler{op: schema.Declare, skip: map[*entity.Def]int{}}
	if stored {
		s.op = schema.DeclareStored
	}
	return s
}

// isErrorListFull reports whether the error list is complete. s may be nil.
func (s *sampler) isErrorListFull() bool { return s != nil && s.rejected.Truncated }

// sampleEntity is called for each entity, with its index in its kind and its JSON.
func (s *sampler) sampleEntity(def *entity.Def, index int, body []byte) {
	if s == nil || s.isErrorListFull() || len(body) > maxSampleBytes {
		return
	}

	s.skip[def]--
	if s.skip[def] >= 0 {
		return
	}

	given, err := schema.DecodeObject(body)
	if err != nil {
		return
	}

	switch err := s.validate(def, given); {
	case err == nil:
		s.skip[def] = sampleInterval
	case len(s.rejected.Failures) == schema.MaxErrors:
		s.rejected.Truncated = true
	default:
		s.rejected.Failures = append(s.rejected.Failures, bulk.Failure{Kind: def.Kind(), Index: index, Entity: given, Err: err})
	}
}

// validate returns only errors that are independent of the entity's ID and of what its references
// resolve to.
func (s *sampler) validate(def *entity.Def, given schema.Object) error {
	// Skip plugins with partials, whose config is incomplete here, and entities whose validation hashes
	// passwords or compiles code.
	if given["partials"] != nil || def.Schema.IsExpensive(given, s.op, nil) {
		return nil
	}
	if size, err := def.Schema.RegexSize(given); err != nil || size > maxSampleRegex {
		return nil
	}

	in := maps.Clone(given)
	anyID := uuids.NamespaceOID.String()
	key := "id"
	if len(def.Schema.PrimaryKey) > 0 {
		key = def.Schema.PrimaryKey[0]
	}
	if id, _ := in[key].(string); in[key] == nil || isID(id) {
		in[key] = anyID
	}

	for i := range def.Schema.Fields {
		if f := &def.Schema.Fields[i]; f.Type == schema.Foreign && in[f.Name] != nil {
			in[f.Name] = schema.Object{"id": anyID}
		}
	}

	_, err := def.Schema.Process(in, s.op, nil)
	if _, invalid := errors.AsType[*schema.Violation](err); !invalid {
		return nil
	}
	return err
}
