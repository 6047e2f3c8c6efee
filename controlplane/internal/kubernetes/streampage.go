package kubernetes

import (
	"context"
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
)

// streamPage lists one page of an OnDemand kind. A page can have 500 MiB, so it holds only one unwanted
// object at a time.
func streamPage(
	ctx context.Context, api rest.Interface, cache *objectCache, kind *graph.Kind, namespace string, o metav1.ListOptions,
) (*internalversion.List, error) {
	body, err := api.Get().AbsPath("/api", kind.Resource.Version).NamespaceIfScoped(namespace, namespace != "").Resource(kind.Resource.Resource).
		SpecificallyVersionedParams(&o, metav1.ParameterCodec, metav1.SchemeGroupVersion).SetHeader("Accept", runtime.ContentTypeJSON).Stream(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()

	list := &internalversion.List{}
	d := json.NewDecoder(body)
	err = eachElement(d, func() error {
		key, err := d.Token()
		switch {
		case err != nil:
			return err
		case key == "metadata":
			return d.Decode(&list.ListMeta)
		case key != "items":
			return d.Decode(new(json.RawMessage))
		}

		return eachElement(d, func() error {
			i, err := decodeNext(d, cache, kind)
			list.Items = append(list.Items, i)
			return err
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read the list of %s: %w", kind.Resource.Resource, err)
	}

	if list.ResourceVersion == "" {
		return nil, fmt.Errorf("read the list of %s: the response has no resourceVersion", kind.Resource.Resource)
	}
	return list, nil
}

// eachElement calls read for each element of the next object or array, which may be null.
func eachElement(d *json.Decoder, read func() error) error {
	opening, err := d.Token()
	if err != nil || opening == nil {
		return err
	}
	for d.More() {
		if err := read(); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return err
}

func decodeNext(d *json.Decoder, cache *objectCache, kind *graph.Kind) (*item, error) {
	var fields map[string]json.RawMessage
	if err := d.Decode(&fields); err != nil {
		return nil, err
	}
	var metadata metav1.ObjectMeta
	if err := json.Unmarshal(fields["metadata"], &metadata); err != nil {
		return nil, err
	}
	if stub := cache.stubFor(kind, &metadata); stub != nil {
		return stub, nil
	}
	u := &unstructured.Unstructured{}
	if err := convert(fields, &u.Object); err != nil {
		return nil, err
	}
	u.SetGroupVersionKind(kind.Resource.GroupVersion().WithKind(kind.Name))
	return cache.decodeOnce(kind, u), nil
}
