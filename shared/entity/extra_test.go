package entity_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// TestExtraFieldsAreOmittedWhenUnset checks that responses include Extra fields only when they are set.
func TestExtraFieldsAreOmittedWhenUnset(t *testing.T) {
	kinds := entity.NewKinds(entity.Options{})
	for kind, in := range map[string]schema.Object{
		"upstreams": {"name": "u"}, "targets": {"target": "a:1", "upstream": schema.Object{"id": parentID}},
	} {
		s := kinds.ByKind(kind).Schema
		stored, err := s.Process(in, schema.Insert, nil)
		if err != nil {
			t.Fatal(err)
		}
		shown := s.Read(stored)
		for _, name := range extraFields[kind] {
			if v, there := shown[name]; there {
				t.Errorf("%s: %s is shown as %v", kind, name, v)
			}
		}
	}

	s := kinds.ByKind("targets").Schema
	target := schema.Object{"target": "a:1", "upstream": schema.Object{"id": parentID}, "failover": true}
	stored, err := s.Process(target, schema.Insert, nil)
	if err != nil {
		t.Fatal(err)
	}
	if shown := s.Read(stored); shown["failover"] != true {
		t.Errorf("failover is set and shown as %v", shown["failover"])
	}

	if stored, err = s.Process(schema.Object{"failover": nil}, schema.Update, stored); err != nil {
		t.Fatal(err)
	}
	if v, there := s.Read(stored)["failover"]; there {
		t.Errorf("failover was unset and is shown as %v", v)
	}
}
