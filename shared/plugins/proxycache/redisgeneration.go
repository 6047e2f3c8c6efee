package proxycache

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/protocols/redis"
)

// Generational invalidation: a separate resource has a Redis hash of its own, so that it expires alone. Its value ends with
// a random text, the generation, and counts only while the hash of its cache key has the same one. A purge by key or a
// write to the URL deletes the generation like any resource. Other purges scan all hashes.

// generationSuffix ends the hash field of a generation.
const generationSuffix = ":generation"

// generationLabels are the labels of a generation, which match no filter.
type generationLabels struct {
	// Newest is the field of the resource that was saved last, which the Admin API shows.
	Newest string `json:"newest"`
}

func isGenerationField(field string) bool { return strings.HasSuffix(field, generationSuffix) }

func separateResource(k *key, field string) redisResource {
	return redisResource{k.redisKey() + ":" + field, field}
}

// resource returns where Redis holds the variants.
func (a *cacheAddress) resource() redisResource {
	if a.separate {
		return separateResource(&a.key, a.redisField())
	}
	return redisResource{a.key.redisKey(), a.redisField()}
}

// anchor returns what stands for a resource in the hash of its cache key and in the index of its URL: its
// generation if it is separate, and otherwise the resource itself.
func (a *cacheAddress) anchor(url key) redisResource {
	if a.separate {
		return redisResource{a.key.redisKey(), a.workspace + ":" + hex.EncodeToString(url[:]) + generationSuffix}
	}
	return a.resource()
}

// joinGeneration returns the generation of a separate entry, and makes it last as long as the entry. It starts a new one if
// there is none, or with restart. If concurrent writes each start one, that only causes cache misses.
func (s *redisStore) joinGeneration(ctx context.Context, e *entry, lifetime time.Duration, restart bool) (string, error) {
	anchor := e.anchor(e.url)
	pipe := s.client.Pipeline()
	current := pipe.HGet(ctx, anchor.name, anchor.field)
	left := pipe.PTTL(ctx, anchor.name)
	_, err := pipe.Exec(redis.Optional(ctx, "pttl"))
	if !redis.IsCommandRefused(err) && ignoreNil(err) != nil {
		return "", err
	}

	encoded, _ := json.Marshal(generationLabels{Newest: e.redisField()}) // it has only a string
	values := []any{anchor.field + labelsSuffix, encoded}
	generation := current.Val()
	if generation == "" || restart { // an existing one is not written back, because that could undo a purge
		generation = rand.Text()
		values = append(values, anchor.field, generation)
	}
	return generation, s.write(ctx, anchor.name, max(lifetime, left.Val()), values...)
}

// readNewest returns the variants that were saved last in a generation, or nil.
func (s *redisStore) readNewest(ctx context.Context, k key, anchor redisResource) (*entry, error) {
	encoded, err := s.get(ctx, redisResource{anchor.name, anchor.field + labelsSuffix})
	var l generationLabels
	if err != nil || json.Unmarshal(encoded, &l) != nil {
		return nil, err
	}
	generation, err := s.get(ctx, anchor)
	if err != nil || len(generation) == 0 {
		return nil, err
	}
	return s.read(ctx, cacheAddress{key: k}, separateResource(&k, l.Newest), string(generation))
}
