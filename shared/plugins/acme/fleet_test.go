package acme

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// fakeFleet is a fake control plane. It stores entities by kind and ID and enforces unique keys, but
// does not validate them.
type fakeFleet struct {
	t *testing.T
	// replies are the nodes' replies to Broadcast.
	replies []pdk.NodeReply
	roots   *x509.CertPool
	// refusal, if set, is the error of each request for the control plane's own logins.
	refusal error

	mu       sync.Mutex
	next     int
	entities map[string]map[string]schema.Object
}

func newFakeFleet(t *testing.T, config string) *fakeFleet {
	t.Helper()
	h := &fakeFleet{t: t, entities: map[string]map[string]schema.Object{}}
	if config != "" {
		c, err := schema.DecodeObject([]byte(config))
		if err != nil {
			t.Fatal(err)
		}
		h.add("plugins", schema.Object{"id": "p", "name": "acme", "enabled": true, "config": c})
	}
	return h
}

func (h *fakeFleet) add(kind string, o schema.Object) {
	if h.entities[kind] == nil {
		h.entities[kind] = map[string]schema.Object{}
	}
	h.entities[kind][fmt.Sprint(o["id"])] = o
}

func (h *fakeFleet) Logger() hclog.Logger                          { return hclog.NewNullLogger() }
func (h *fakeFleet) TrustedRoots() *x509.CertPool                  { return h.roots }
func (h *fakeFleet) Plugin(string, string) (json.RawMessage, bool) { return nil, false }

func (h *fakeFleet) Broadcast(context.Context, string, string, any) []pdk.NodeReply { return h.replies }

func (h *fakeFleet) CheckLogin(string) error { return h.refusal }

func (h *fakeFleet) KubernetesToken(path string) (string, error) {
	if h.refusal != nil {
		return "", h.refusal
	}
	text, err := os.ReadFile(path)
	return strings.TrimSpace(string(text)), err
}

func (h *fakeFleet) Find(_ context.Context, kind, field, value string) (json.RawMessage, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, o := range h.entities[kind] {
		if o[field] == value {
			return schema.EncodeJSON(o)
		}
	}
	return nil, nil
}

func (h *fakeFleet) List(_ context.Context, kind string) (out []json.RawMessage, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, o := range h.entities[kind] {
		body, err := schema.EncodeJSON(o)
		if err != nil {
			return nil, err
		}
		out = append(out, body)
	}
	return out, nil
}

func (h *fakeFleet) Write(_ context.Context, _ time.Duration, writes ...pdk.EntityWrite) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range writes {
		if w.Op == pdk.WriteDelete {
			if h.entities[w.Kind][w.ID] == nil {
				return pdk.ErrWriteNotFound
			}
			delete(h.entities[w.Kind], w.ID)
			continue
		}
		o, err := schema.DecodeObject(w.Body)
		if err != nil {
			return err
		}
		if o["id"] = w.ID; w.Op == pdk.WriteInsert {
			for _, other := range h.entities[w.Kind] {
				if other["key"] == o["key"] {
					return pdk.ErrWriteConflict
				}
			}
			h.next++
			o["id"] = fmt.Sprint(h.next)
		}
		h.add(w.Kind, o)
	}
	return nil
}

// keys returns the sorted keys in acme_storage.
func (h *fakeFleet) keys() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := []string{}
	for _, o := range h.entities["acme_storage"] {
		out = append(out, fmt.Sprint(o["key"]))
	}
	slices.Sort(out)
	return out
}
