package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/lastvalid"
)

const (
	// relistInterval is the pause after a failed list.
	relistInterval = 2 * time.Second
	absentInterval = 4 * time.Second
	listPageSize   = 500
	// unreadSecrets keeps large and powerful Secrets that no translator reads on the API server.
	unreadSecrets = "type!=helm.sh/release.v1,type!=kubernetes.io/service-account-token,type!=" + lastvalid.SecretType
)

// watcher keeps one kind of one namespace, or of all, up to date in the cache. It is the source and the
// store of a client-go reflector, the part of an informer that lists and watches. Only a complete list or
// a watch event removes an object from the cache.
type watcher struct {
	kind      *graph.Kind
	namespace string
	clients   clients
	cache     *objectCache
	log       hclog.Logger

	// listed is set once the cache holds a complete list. failing is set while requests fail.
	listed, failing atomic.Bool
	absent          bool // the CRD or the namespace is missing
	// resource is the version of the kind that the API server serves.
	resource  atomic.Pointer[schema.GroupVersionResource]
	failureAt atomic.Int64 // when a failure was last logged, in Unix seconds
}

// run lists and watches until ctx is done.
func (w *watcher) run(ctx context.Context) {
	for w.absent = false; ctx.Err() == nil; {
		err := w.attempt(ctx)
		w.observe(ctx, err)
		interval := relistInterval
		if w.absent {
			interval = absentInterval
		}
		sleep(ctx, wait.Jitter(interval, 0.2))
	}
}

// attempt lists and watches until that fails. There are no objects if the CRD or the namespace is missing.
func (w *watcher) attempt(ctx context.Context) error {
	err := tryVersions(w.kind, func(r schema.GroupVersionResource) error { return w.listAndWatch(ctx, r) })
	if apierrors.IsForbidden(err) && w.namespace != "" && w.namespaceIsGone(ctx) { // its Role went with it
		if !w.absent && w.kind == kinds.Service.Kind {
			w.log.Warn("the namespace does not exist or is terminating; waiting for it")
		}
		return w.markAbsent()
	}

	hasNoList := w.absent || !w.listed.Load()
	if apierrors.IsForbidden(err) && w.kind.Optional && hasNoList {
		if !w.absent {
			w.log.Warn("objects of this kind are not served until the controller's role allows list and watch",
				"resource", w.kind.Resource.GroupResource().String())
		}
		return w.markAbsent()
	}

	group := w.kind.Resource.Group
	isCRD := group == gatewayv1.GroupName || group == kinds.KongGroup
	if !apierrors.IsNotFound(err) || !isCRD {
		return err
	}

	if w.absent {
		return nil
	}
	if err := w.confirmAbsence(ctx); err != nil {
		return err
	}

	w.log.Info("the CRD is not installed; waiting for it", "version", w.kind.Resource.GroupVersion())
	return w.markAbsent()
}

func (w *watcher) markAbsent() error {
	err := w.Replace(nil, "")
	w.absent = true
	return err
}

// namespaceIsGone reports whether the namespace is known to be missing or terminating. It asks for a list,
// because a 404 could come from a proxy.
func (w *watcher) namespaceIsGone(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := w.clients.reads.Resource(kinds.Namespace.Resource).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + w.namespace})
	return err == nil && (len(list.Items) == 0 || list.Items[0].GetDeletionTimestamp() != nil)
}

func (w *watcher) listAndWatch(ctx context.Context, resource schema.GroupVersionResource) error {
	w.resource.Store(&resource)
	backoff := &wait.Backoff{Duration: 100 * time.Millisecond, Factor: 2, Jitter: 0.2, Steps: 10, Cap: relistInterval}
	return cache.NewReflectorWithOptions(w, &unstructured.Unstructured{}, w, cache.ReflectorOptions{Name: w.kind.Name, Backoff: backoff}).
		ListAndWatchWithContext(ctx)
}

// confirmAbsence returns nil if a ready API server does not serve the kind. A 404 alone could come from
// a proxy, or from an API server that is starting.
func (w *watcher) confirmAbsence(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := w.clients.raw.Get().AbsPath("/readyz").Do(ctx).Error(); err != nil {
		return fmt.Errorf("got 404, and the API server is not ready: %w", err)
	}
	err := tryVersions(w.kind, func(r schema.GroupVersionResource) error {
		_, err := w.clients.reads.Resource(r).Namespace(w.namespace).List(ctx, metav1.ListOptions{Limit: 1})
		return err
	})
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err == nil:
		return fmt.Errorf("got 404 for %s, which exists now", w.kind.Resource.Resource)
	}
	return err
}

// observe records the result of a request. It logs a lasting failure once a minute.
func (w *watcher) observe(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	wasFailing := w.failing.Swap(err != nil)
	now := time.Now().Unix()
	switch {
	case err == nil && wasFailing:
		w.log.Info("watching again")
	case err != nil && now-w.failureAt.Load() >= 60:
		w.failureAt.Store(now)
		consequence := "keeping the objects that are known"
		if !w.listed.Load() {
			consequence = "only endpoints and credentials are updated until the list succeeds"
		}
		w.log.Error("cannot watch; "+consequence, "error", strings.TrimPrefix(err.Error(), "failed to list *unstructured.Unstructured: "))
	}
}

func withSelector(kind *graph.Kind, o metav1.ListOptions) metav1.ListOptions {
	if kind == kinds.Secret.Kind {
		o.FieldSelector = unreadSecrets
	}
	return o
}

// ListWithContext returns one page, decoded, so that a whole list is never in memory in its generic form.
func (w *watcher) ListWithContext(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	// A consistent read: an API server that lags could otherwise bring back a deleted credential.
	o.ResourceVersion = ""
	o.ResourceVersionMatch = ""
	o.Limit = listPageSize
	if w.kind.OnDemand {
		return streamPage(ctx, w.clients.raw, w.cache, w.kind, w.namespace, withSelector(w.kind, o))
	}

	page, err := w.clients.reads.Resource(*w.resource.Load()).Namespace(w.namespace).List(ctx, withSelector(w.kind, o))
	if err != nil {
		return nil, err
	}

	list := &internalversion.List{ListMeta: metav1.ListMeta{ResourceVersion: page.GetResourceVersion(), Continue: page.GetContinue()}}
	for i := range page.Items {
		list.Items = append(list.Items, w.cache.decodeOnce(w.kind, &page.Items[i]))
	}
	return list, nil
}

// WatchWithContext starts a watch. The reflector retries some failures without returning them.
func (w *watcher) WatchWithContext(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	events, err := w.clients.reads.Resource(*w.resource.Load()).Namespace(w.namespace).Watch(ctx, withSelector(w.kind, o))
	if !apierrors.IsNotFound(err) && !apierrors.IsResourceExpired(err) {
		w.observe(ctx, err)
	}
	return events, err
}

// List implements cache.Lister. The reflector calls ListWithContext instead.
func (w *watcher) List(o metav1.ListOptions) (runtime.Object, error) {
	return w.ListWithContext(context.Background(), o)
}

// Watch implements cache.Watcher. The reflector calls WatchWithContext instead.
func (w *watcher) Watch(o metav1.ListOptions) (watch.Interface, error) {
	return w.WatchWithContext(context.Background(), o)
}

// IsWatchListSemanticsUnSupported makes the reflector list with ListWithContext.
func (*watcher) IsWatchListSemanticsUnSupported() bool { return true }

// Add implements cache.ReflectorStore.
func (w *watcher) Add(object any) error {
	u := object.(*unstructured.Unstructured)
	i := w.cache.stubFor(w.kind, u)
	if i == nil {
		i = decode(w.kind, u)
	}
	w.cache.set(graph.Ref{Kind: w.kind, Name: i.name}, i)
	return nil
}

// Update implements cache.ReflectorStore.
func (w *watcher) Update(object any) error { return w.Add(object) }

// Delete implements cache.ReflectorStore.
func (w *watcher) Delete(object any) error {
	w.cache.set(graph.Ref{Kind: w.kind, Name: graph.NameOf(object.(*unstructured.Unstructured))}, nil)
	return nil
}

// Replace implements cache.ReflectorStore.
func (w *watcher) Replace(list []any, _ string) error {
	w.absent = false
	items := make(map[graph.Name]*item, len(list))
	for _, i := range list {
		items[i.(*item).name] = i.(*item)
	}
	w.cache.replace(w.kind, w.namespace, items)
	if !w.listed.Swap(true) {
		w.cache.signal()
	}
	return nil
}

// Resync implements cache.ReflectorStore.
func (*watcher) Resync() error { return nil }

func isWatched(watchers []*watcher, ref graph.Ref) bool {
	return slices.ContainsFunc(watchers, func(w *watcher) bool {
		return w.kind == ref.Kind && (w.namespace == "" || w.namespace == ref.Name.Namespace)
	})
}
