// Package lastvalid passes the last valid versions of broken objects from one stateless leader to the next,
// through a Secret.
package lastvalid

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Record is what a leader serves in place of one broken object, and cannot derive from the cluster.
type Record struct {
	// Name is that of the unit that translates the object.
	Name string `json:"name"`
	// Inputs are the broken versions. A record is void once any of them has changed, because a newer valid
	// version may have been served meanwhile.
	Inputs []Input `json:"inputs"`
	// Global is set if all routes depend on the record. It decides only what is left out of a full Secret.
	Global bool `json:"-"`

	Entities []Entity `json:"entities,omitempty"`
	// ConfigMaps holds those of ingress-nginx by "namespace/name".
	ConfigMaps map[string]map[string]string `json:"configMaps,omitempty"`
	// Waits is set for a global plugin that has no valid version. Routes joins the digests of the routes that
	// continue without it.
	Waits  bool   `json:"waits,omitempty"`
	Routes []byte `json:"routes,omitempty"`
}

// IsEmpty reports whether a record says only that its unit was refused.
func (r Record) IsEmpty() bool { return len(r.Inputs) == 0 && r.ConfigMaps == nil }

// Input is a version of a Kubernetes object.
type Input struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	// Version is empty if the object does not exist.
	Version string `json:"version"`
}

// Entity is a stored entity.
type Entity struct {
	Kind string          `json:"kind"`
	ID   string          `json:"id"`
	Body json.RawMessage `json:"body"`
}

// Encode returns a JSON array of the records that fit into a Secret, global ones first, or nil if there are none.
// It also returns the names of the others.
func Encode(records []Record) (data []byte, omitted []string) {
	rank := map[bool]int{false: 1}
	records = slices.SortedFunc(slices.Values(records), func(a, b Record) int {
		return cmp.Or(cmp.Compare(rank[a.Global], rank[b.Global]), cmp.Compare(a.Name, b.Name))
	})
	var items [][]byte

	size := len("[]")
	for _, r := range records {
		item, err := json.Marshal(r)
		if err != nil || size+len(item) > corev1.MaxSecretSize {
			omitted = append(omitted, r.Name)
			continue
		}
		items = append(items, item)
		size += len(item) + len(",")
	}

	if len(items) == 0 {
		return nil, omitted
	}
	return slices.Concat([]byte("["), bytes.Join(items, []byte(",")), []byte("]")), omitted
}

// Decode is the inverse of Encode.
func Decode(data []byte) ([]Record, error) {
	if len(data) == 0 {
		return nil, nil
	}
	var records []Record
	if err := json.Unmarshal(data, &records); err != nil {
		return nil, err
	}
	return records, nil
}
