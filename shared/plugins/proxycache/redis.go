package proxycache

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/protocols/redis"
)

const (
	// redisPrefix includes the version of the entry format.
	redisPrefix = "sluice:proxy-cache:2:"
	// maxResources limits the number of resources in one Redis hash, such as the same path on different
	// hosts. Without a limit the hash could grow forever, because each write renews its expiry.
	maxResources = 4096
)

// redisStore keeps one hash per cache key: "workspace:resource ID:3" -> encoded variants. Each such field
// has a second one for its labels. Separate resources have a hash each; see generationSuffix.
type redisStore struct {
	client   *redis.Client
	pluginID string
	maxEntry int64
	room     *redisRoom
	// users counts the live configs. A node keeps the store for a while after the last one is removed.
	users atomic.Int32
	// unindexed is set while a Redis ACL forbids the commands of the URL index. Entries then stay until they expire.
	unindexed atomic.Bool
}

func openRedis(env pdk.Env, c *redis.Config, maxEntry int64) (*redisStore, error) {
	name, err := pdk.SharedKey([]any{env.PluginID(), c})
	if err != nil {
		return nil, err
	}
	server, err := pdk.SharedKey(c)
	if err != nil {
		return nil, err
	}

	client := redis.Shared(env, c)
	client.CachesResponses()
	room, _ := env.Shared("room/"+server, func() any { return new(redisRoom) }).(*redisRoom)
	s, _ := env.Shared(name, func() any {
		return &redisStore{client: client, pluginID: env.PluginID(), maxEntry: maxEntry, room: room}
	}).(*redisStore)
	s.users.Add(1)
	env.Go(func(ctx context.Context) {
		<-ctx.Done()
		s.users.Add(-1)
	})
	return s, nil
}

func (k *key) redisKey() string { return redisPrefix + hex.EncodeToString(k[:]) }

func (a *cacheAddress) redisField() string {
	return a.workspace + ":" + hex.EncodeToString(a.id[:]) + resourceSuffix
}

func (s *redisStore) load(x *pdk.Exchange, a cacheAddress, url key) (*entry, error) {
	size, err := s.storedSize(&a)
	if err != nil || size == 0 {
		return nil, err
	}
	if err := x.ReserveTemporary(size); err != nil {
		return nil, err
	}
	ctx, cancel := s.client.Context()
	defer cancel()
	if !a.separate && !s.isIndexed(url) {
		return s.read(ctx, a, a.resource(), "")
	}
	return s.readIfAnchored(ctx, a, url)
}

// storedSize returns the size in bytes of a resource's variants, or 0 if there are none.
func (s *redisStore) storedSize(a *cacheAddress) (int64, error) {
	ctx, cancel := s.client.Context()
	defer cancel()
	r := a.resource()
	size, err := s.client.HStrLen(redis.Optional(ctx, "hstrlen"), r.name, r.field).Result()
	if !redis.IsCommandRefused(err) {
		return size, err
	}
	value, err := s.get(ctx, r)
	return int64(len(value)), err
}

// get returns the value of a hash field, which is empty if there is none.
func (s *redisStore) get(ctx context.Context, r redisResource) ([]byte, error) {
	b, err := s.client.HGet(ctx, r.name, r.field).Bytes()
	return b, ignoreNil(err)
}

func ignoreNil(err error) error {
	if errors.Is(err, goredis.Nil) {
		return nil
	}
	return err
}

// read returns the variants of a resource, or nil. generation is "" unless the resource is separate.
func (s *redisStore) read(ctx context.Context, a cacheAddress, r redisResource, generation string) (*entry, error) {
	b, err := s.get(ctx, r)
	return decodeGeneration(b, a, generation), err
}

// decodeGeneration returns nil if a resource's value is of another generation.
func decodeGeneration(value []byte, a cacheAddress, generation string) *entry {
	variants, current := bytes.CutSuffix(value, []byte(generation))
	if !current {
		return nil
	}
	return decodeVariants(variants, a)
}

func (s *redisStore) save(x *pdk.Exchange, e *entry) error {
	e.computeSize()
	if e.personal && !s.room.take(s.client, e.size) {
		x.Note("not stored: the response is personal, and Redis has used half of its maxmemory")
		return nil
	}

	needed := e.size // for the encoded copy
	if e.isNegotiated() {
		oldSize, err := s.storedSize(&e.cacheAddress)
		if err != nil {
			return err
		}
		needed += 2 * oldSize // the other variants are read and encoded again
	}
	if !x.TryReserve(needed) {
		return pdk.ErrOverloaded
	}
	defer x.Release(needed)

	now := later(x.Start, x.UpstreamFirst)
	lifetime := max(e.expires.Sub(now), time.Millisecond)
	var newInIndex bool // then what is stored may have missed an invalidation
	var err error
	if e.url != (key{}) { // first, so that a failure leaves no entry that cannot be invalidated
		newInIndex, err = s.index(e, lifetime)
		if err != nil {
			return err
		}
	}

	ctx, cancel := s.client.Context()
	defer cancel()
	var generation string
	if e.separate {
		generation, err = s.joinGeneration(ctx, e, lifetime, newInIndex)
		if err != nil {
			return err
		}
	}

	r := e.resource()
	if e.isNegotiated() && !newInIndex {
		old, err := s.read(ctx, e.cacheAddress, r, generation) // if a concurrent write loses a variant, that only causes one more cache miss
		if err != nil {
			return err
		}
		e.chainVariants(old, s.maxEntry)
	}
	for v := e.next; v != nil; v = v.next {
		lifetime = max(lifetime, v.expires.Sub(now))
	}

	value := append(encodeVariants(e), generation...)
	return s.write(ctx, r.name, lifetime, r.field, value, r.field+labelsSuffix, encodeLabels(e))
}

// write sets fields of a hash, and makes it last for lifetime or as long as its other resources.
func (s *redisStore) write(ctx context.Context, name string, lifetime time.Duration, values ...any) error {
	pipe := s.client.Pipeline()
	left := pipe.PTTL(ctx, name)
	written := pipe.HSet(ctx, name, values...)
	expiry := pipe.PExpire(ctx, name, lifetime)
	fields := pipe.HLen(ctx, name)
	_, err := pipe.Exec(redis.Optional(ctx, "pttl"))
	if fields.Val() > 0 { // Redis has replied, so each command has its own error
		err = cmp.Or(written.Err(), expiry.Err())
	}

	// Each resource takes two hash fields: its variants and its labels.
	switch {
	case err != nil:
		return err
	case fields.Val() > 2*maxResources:
		return s.client.Unlink(ctx, name).Err()
	case fields.Val() > 2 && left.Val() > lifetime: // another resource in the hash may live longer
		return s.client.PExpire(ctx, name, left.Val()).Err()
	}
	return nil
}

func (s *redisStore) remove(a cacheAddress) error {
	ctx, cancel := s.client.Context()
	defer cancel()
	return s.delete(ctx, a.resource())
}

func (s *redisStore) delete(ctx context.Context, r redisResource) error {
	return s.client.HDel(ctx, r.name, r.field, r.field+labelsSuffix).Err()
}

// filterFields returns the Redis hash fields of the resources in the selection's workspace.
func (s *entrySelector) filterFields(fields []string) []string {
	fields = slices.DeleteFunc(fields, isLabelsField)
	return slices.DeleteFunc(fields, func(field string) bool { return s.Workspace != nil && !strings.HasPrefix(field, *s.Workspace+":") })
}

func (s *redisStore) find(ctx context.Context, which *entrySelector) (*entry, error) {
	fields, err := s.client.HKeys(ctx, which.key.redisKey()).Result()
	for _, field := range which.filterFields(fields) {
		variants, err := s.readListed(ctx, which.key, field)
		if e := variants.firstUnexpired(time.Now()); err != nil || e != nil {
			return e, err
		}
	}
	return nil, err
}

// readListed returns the variants that a field in the hash of a cache key stands for.
func (s *redisStore) readListed(ctx context.Context, k key, field string) (*entry, error) {
	r := redisResource{k.redisKey(), field}
	if isGenerationField(field) {
		return s.readNewest(ctx, k, r)
	}
	return s.read(ctx, cacheAddress{key: k}, r, "")
}

func (s *redisStore) evict(ctx context.Context, which *entrySelector) (bool, error) {
	if which.Key != "" {
		return s.evictKeys(ctx, which, which.key.redisKey())
	}
	return true, s.client.EachMaster(ctx, func(ctx context.Context, master *goredis.Client) error {
		for cursor := uint64(0); ; {
			names, next, err := master.Scan(ctx, cursor, redisPrefix+"*", 1000).Result()
			if err == nil {
				_, err = s.evictKeys(ctx, which, names...)
			}
			cursor = next
			if err != nil || cursor == 0 {
				return err
			}
		}
	})
}

func (s *redisStore) evictKeys(ctx context.Context, which *entrySelector, names ...string) (bool, error) {
	pipe := s.client.Pipeline()
	listed := make([]*goredis.StringSliceCmd, len(names))
	for i, name := range names {
		listed[i] = pipe.HKeys(ctx, name)
	}

	if _, err := pipe.Exec(ctx); err != nil {
		return false, err
	}

	var all []redisResource
	for i, name := range names {
		for _, field := range which.filterFields(listed[i].Val()) {
			all = append(all, redisResource{name, field})
		}
	}

	selected, err := s.selectResources(ctx, which.purgeFilter, all)
	if err != nil {
		return false, err
	}

	for _, r := range selected {
		pipe.HDel(ctx, r.name, r.field, r.field+labelsSuffix)
	}
	deletions, err := pipe.Exec(ctx)
	return len(deletions) > 0, err
}
