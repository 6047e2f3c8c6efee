package lastvalid

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
)

// fakeAPI holds one Secret.
type fakeAPI struct {
	dynamic.ResourceInterface

	mu     sync.Mutex
	object *unstructured.Unstructured
	writes int
	err    error
	hangs  bool
}

func (a *fakeAPI) change(edit func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	edit()
}

func (a *fakeAPI) Get(ctx context.Context, name string, _ metav1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	if a.hangs {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == nil && a.object == nil {
		return nil, apierrors.NewNotFound(corev1.Resource("secrets"), name)
	}
	return a.object.DeepCopy(), a.err
}

func (a *fakeAPI) Create(ctx context.Context, o *unstructured.Unstructured, _ metav1.CreateOptions, _ ...string) (*unstructured.Unstructured, error) {
	return a.Update(ctx, o, metav1.UpdateOptions{})
}

func (a *fakeAPI) Update(_ context.Context, o *unstructured.Unstructured, _ metav1.UpdateOptions, _ ...string) (*unstructured.Unstructured, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.writes++
	a.object = o
	o.SetResourceVersion(strconv.Itoa(a.writes))
	return o, nil
}

func (a *fakeAPI) lead(t *testing.T, term uint64) *Secret {
	s := &Secret{api: a, name: "s", log: hclog.NewNullLogger(), latest: make(chan []Record, 1)}
	go s.Run(t.Context(), term)
	return s
}

// expect lets all retries and checks happen, and then compares the number of writes and the records' names.
func (a *fakeAPI) expect(t *testing.T, s *Secret, writes int, want string) {
	t.Helper()
	time.Sleep(2 * checkInterval)
	synctest.Wait()
	var got string
	for _, r := range s.Read(t.Context()) {
		got += r.Name
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if got != want || a.writes != writes {
		t.Errorf("got %q after %d writes, want %q after %d", got, a.writes, want, writes)
	}
}

func TestTheSecretFollowsTheLatestLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &fakeAPI{}
		first := api.lead(t, 1)
		first.Publish(nil)
		api.expect(t, first, 0, "")

		api.change(func() { api.err = errors.New("etcd is down") })
		first.Publish([]Record{{Name: "a"}})
		api.expect(t, first, 0, "")
		api.change(func() { api.err = nil })
		api.expect(t, first, 1, "a")
		first.Publish([]Record{{Name: "a"}})
		api.expect(t, first, 1, "a")
		api.change(func() { api.object = nil })
		api.expect(t, first, 2, "a")

		second := api.lead(t, 2)
		second.Publish([]Record{{Name: "a"}})
		api.expect(t, second, 3, "a")
		first.Publish([]Record{{Name: "late"}})
		api.expect(t, second, 3, "a")
		second.Publish(nil)
		api.expect(t, second, 4, "")
	})
}

func TestASecretOfAnotherTypeIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const recordA = "W3sibmFtZSI6ImEifV0="
		api := &fakeAPI{object: &unstructured.Unstructured{Object: map[string]any{"type": "Opaque", "data": map[string]any{dataKey: recordA}}}}
		s := api.lead(t, 1)
		s.Publish([]Record{{Name: "b"}})
		api.expect(t, s, 0, "")
	})
}

func TestAHangingAPIServerBlocksNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := (&fakeAPI{hangs: true}).lead(t, 1)
		started := time.Now()
		for i := range 3 {
			s.Publish([]Record{{Name: strconv.Itoa(i)}})
			synctest.Wait()
		}
		if records := s.Read(t.Context()); records != nil || time.Since(started) != readPatience {
			t.Errorf("Read() = %v after %s, want none after %s", records, time.Since(started), readPatience)
		}
	})
}

func TestAFullSecretHasTheGlobalRecords(t *testing.T) {
	body := []byte(strconv.Quote(strings.Repeat("x", 5000)))
	var records []Record
	for i := range 500 {
		records = append(records, Record{Name: fmt.Sprint("certificate ", i), Entities: []Entity{{Body: body}}})
	}
	records = append(records, Record{Name: "vault", Global: true, Entities: []Entity{{Body: body}}})
	records = append(records, Record{Name: "huge", Global: true, Routes: make([]byte, corev1.MaxSecretSize)})
	data, omitted := Encode(records)
	saved, err := Decode(data)
	if err != nil {
		t.Fatal(err)
	}
	if len(data) > corev1.MaxSecretSize || len(saved) < 200 || len(saved)+len(omitted) != len(records) {
		t.Fatalf("saved %d records in %d bytes and omitted %d, want a full Secret and %d in all", len(saved), len(data), len(omitted), len(records))
	}
	if saved[0].Name != "vault" || omitted[0] != "huge" {
		t.Errorf("saved %s and omitted %s first, want vault and huge", saved[0].Name, omitted[0])
	}
}
