package acme

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// consulStorage keeps values in Consul's KV store, as Kong does: the flags of a key say when it
// ends, in milliseconds since 1970.
type consulStorage struct {
	*rest
	folder string
}

func newConsul(r *remote, roots *x509.CertPool) storage {
	c := &consulStorage{newREST(storageConsul, r, 8500, true, roots), "/v1/kv" + r.folder()}
	if r.Token != "" {
		c.header.Set("X-Consul-Token", r.Token)
	}
	return c
}

type consulEntry struct {
	Value       []byte
	Flags       uint64
	ModifyIndex uint64
}

// find returns an entry, nil for none, and whether it is still good.
func (c *consulStorage) find(ctx context.Context, key string) (e *consulEntry, good bool, err error) {
	answer, found, err := c.call(ctx, http.MethodGet, c.folder+keyIn(key), nil)
	if !found || err != nil {
		return nil, false, err
	}
	var list []consulEntry
	if err := json.Unmarshal(answer, &list); err != nil {
		return nil, false, fmt.Errorf("consul: decode response: %w", err)
	}
	if len(list) == 0 {
		return nil, false, nil
	}
	return &list[0], list[0].Flags == 0 || list[0].Flags > uint64(time.Now().UnixMilli()), nil //nolint:gosec // after 1970
}

func (c *consulStorage) get(ctx context.Context, key string) (string, error) {
	e, good, err := c.find(ctx, key)
	if !good || err != nil {
		return "", err
	}
	return string(e.Value), nil
}

// put writes a value; done is false when cas, a condition, was not met.
func (c *consulStorage) put(ctx context.Context, key, value string, ttl time.Duration, cas string) (done bool, err error) {
	flags := int64(0)
	if ttl > 0 {
		flags = time.Now().Add(ttl).UnixMilli()
	}
	answer, _, err := c.call(ctx, http.MethodPut, c.folder+keyIn(key)+"?flags="+strconv.FormatInt(flags, 10)+cas, []byte(value))
	if err != nil {
		return false, err
	}
	if err := json.Unmarshal(answer, &done); err != nil {
		return false, fmt.Errorf("consul: decode response: %w", err)
	}
	return done, nil
}

func (c *consulStorage) set(ctx context.Context, key, value string, ttl time.Duration) error {
	done, err := c.put(ctx, key, value, ttl, "")
	if err == nil && !done {
		err = errors.New("consul did not write the key")
	}
	return err
}

func (c *consulStorage) add(ctx context.Context, key, value string, ttl time.Duration) error {
	e, good, err := c.find(ctx, key)
	if err != nil {
		return err
	}
	if good {
		return errExists
	}
	index := uint64(0) // there must be none
	if e != nil {
		index = e.ModifyIndex // or the one that has ended
	}
	done, err := c.put(ctx, key, value, ttl, "&cas="+strconv.FormatUint(index, 10))
	if err == nil && !done {
		err = errExists
	}
	return err
}

func (c *consulStorage) remove(ctx context.Context, key string) error {
	_, _, err := c.call(ctx, http.MethodDelete, c.folder+keyIn(key), nil)
	return err
}

func (c *consulStorage) list(ctx context.Context, prefix string) ([]string, error) {
	answer, found, err := c.call(ctx, http.MethodGet, c.folder+"?keys", nil)
	if !found || err != nil {
		return nil, err
	}
	var keys []string
	if err := json.Unmarshal(answer, &keys); err != nil {
		return nil, fmt.Errorf("consul: decode response: %w", err)
	}
	return below(keys, prefix), nil
}
