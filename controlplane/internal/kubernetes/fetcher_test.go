package kubernetes

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestListAndFetch(t *testing.T) {
	t.Parallel()
	const page = `{"kind":"SecretList","metadata":{"resourceVersion":"2"},"items":[
		{"metadata":{"namespace":"n","name":"used"},"data":{"k":"dg=="}},{"metadata":{"namespace":"n","name":"unused"}}]}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch query := r.URL.Query(); {
		case query.Has("continue"):
			_, _ = io.WriteString(w, query.Get("continue"))
		case query.Has("watch"), strings.HasPrefix(query.Get("fieldSelector"), "metadata.name="):
			w.WriteHeader(http.StatusNotFound)
		default:
			_, _ = io.WriteString(w, page)
		}
	}))
	defer server.Close()
	api, err := clientsFor(&rest.Config{Host: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	cache := newObjectCache(kinds.All)
	w := &watcher{kind: kinds.Secret.Kind, clients: api, cache: cache, log: hclog.NewNullLogger()}
	broken := []string{"{}", "null", "[]", "<html>"}
	for n := 1; n < len(page); n++ {
		broken = append(broken, page[:n])
	}
	for _, body := range broken {
		if _, err := w.ListWithContext(t.Context(), metav1.ListOptions{Continue: body}); err == nil {
			t.Errorf("the response %s counts as a list, want an error", body)
		}
	}

	err = w.attempt(t.Context())
	if !w.listed.Load() || len(cache.takeChanges()) > 0 {
		t.Fatalf("want a list of stubs only; error: %v", err)
	}
	defer startFetcher(t.Context(), api.raw, cache, w.log)()
	used := graph.Ref{Kind: w.kind, Name: graph.Name{Namespace: "n", Name: "used"}}
	cache.want(used)
	testkit.WaitFor(t, "the retry after a 404", func() bool { return cache.get(used) != nil })
	if changes := cache.takeChanges(); len(changes) != 1 {
		t.Errorf("loaded %v, want only %s", changes, used)
	}
}
