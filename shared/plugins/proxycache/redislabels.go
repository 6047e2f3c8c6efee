package proxycache

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	goredis "github.com/redis/go-redis/v9"
)

const (
	// resourceSuffix ends the hash field of a resource. Redis may still have fields with ":2", which are purged but
	// never served: they can hold one user's response for everyone.
	resourceSuffix = ":3"
	// labelsSuffix turns the hash field of a resource into that of its labels. They are kept apart so that
	// a purge reads no bodies.
	labelsSuffix = ":labels"
	// labelsBatch is the number of resources whose labels are read in one round trip.
	labelsBatch = 256
)

// redisResource is the hash and the field that hold a resource.
type redisResource struct{ name, field string }

func isLabelsField(field string) bool { return strings.HasSuffix(field, labelsSuffix) }

func encodeLabels(e *entry) []byte {
	b, _ := json.Marshal(e.labelsWithTags()) // it has only strings and a boolean
	return b
}

// selectResources returns the resources that match f. Those without readable labels match every filter.
func (s *redisStore) selectResources(ctx context.Context, f purgeFilter, all []redisResource) (selected []redisResource, _ error) {
	if f.isEmpty() {
		return all, nil
	}

	for batch := range slices.Chunk(all, labelsBatch) {
		pipe := s.client.Pipeline()
		replies := make([]*goredis.StringCmd, len(batch))
		for i, r := range batch {
			replies[i] = pipe.HGet(ctx, r.name, r.field+labelsSuffix)
		}

		if _, err := pipe.Exec(ctx); err != nil && !errors.Is(err, goredis.Nil) {
			return nil, err
		}

		for i, r := range batch {
			var l labels
			if err := json.Unmarshal([]byte(replies[i].Val()), &l); err != nil || f.matches(l) {
				selected = append(selected, r)
			}
		}
	}

	return selected, nil
}
