package controlclient

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/shared/cluster/roothash"
)

const (
	// compareTarget addresses the commands with which a control plane finds the writes that its store has lost.
	// No plugin can have this name.
	compareTarget = "node/config"
	// maxCompareBytes keeps an encoded reply below the control plane's limit for a message.
	maxCompareBytes = 2 << 20
	// compareOverhead is the size of an entity's JSON member names in a reply.
	compareOverhead = 32
)

type compareRequest struct {
	// Root is the root hash that the node is expected to serve.
	Root   string `json:"root"`
	Bucket uint   `json:"bucket"`
	// Hashes are the short hashes of the store's entities in the bucket.
	Hashes []uint64 `json:"hashes"`
}

type bucketDifference struct {
	// Unknown are the hashes of the request that none of the node's entities has.
	Unknown []uint64 `json:"unknown"`
	// Entities are the node's entities whose hashes are not in the request.
	Entities []comparedEntity `json:"entities"`
	TooLarge bool             `json:"too_large"`
}

type comparedEntity struct {
	Kind string `json:"kind"`
	ID   string `json:"id"`
	Body []byte `json:"body"`
}

func (c *Client) runCompareCommand(name string, arguments json.RawMessage) (any, error) {
	var r compareRequest
	if err := json.Unmarshal(arguments, &r); err != nil {
		return nil, fmt.Errorf("decode arguments of %s: %w", name, err)
	}
	if r.Bucket >= roothash.Buckets {
		return nil, fmt.Errorf("bucket %d: expected less than %d", r.Bucket, roothash.Buckets)
	}

	c.lockForApply()
	defer c.applyMu.Unlock()

	if r.Root != c.state.position.Root.String() {
		return nil, errors.New("the node serves another configuration")
	}

	switch name {
	case "bucket-hashes":
		return c.state.tree.BucketHashes(), nil
	case "compare-bucket":
		return c.state.buckets[r.Bucket].compare(r.Hashes), nil
	}
	return nil, fmt.Errorf("%w: %s %s", ErrUnknownCommand, compareTarget, name)
}

func (b *bucket) compare(hashes []uint64) bucketDifference {
	unknown := make(map[uint64]bool, len(hashes))
	for _, short := range hashes {
		unknown[short] = true
	}

	var d bucketDifference
	size := 0
	for _, e := range b.entries {
		hash := e.hash()
		if unknown[hash.Short()] {
			delete(unknown, hash.Short())
			continue
		}
		k := e.key()
		size += len(k.kind) + len(k.id) + len(e.body()) + compareOverhead
		if size > maxCompareBytes {
			return bucketDifference{TooLarge: true}
		}
		d.Entities = append(d.Entities, comparedEntity{k.kind, k.id, e.body()})
	}

	d.Unknown = slices.Sorted(maps.Keys(unknown))
	return d
}
