package kubecheck

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/migrate/oldcontroller"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// readCluster lists the objects of every kind that may matter.
func (c *checker) readCluster(ctx context.Context, kubeconfig string, namespaces []string) error {
	api, err := kubernetes.NewReader(kubeconfig)
	if err != nil {
		return err
	}
	resources, err := c.discover(ctx, api)
	if err != nil {
		return fmt.Errorf("discover the cluster's kinds: %w", err)
	}

	for name, r := range resources {
		c.hasKongCRDs = c.hasKongCRDs || name.Group == kinds.KongGroup
		for _, namespace := range c.namespacesOf(name, r.Namespaced, namespaces) {
			objects, err := api.List(ctx, schema.GroupVersionResource{Group: name.Group, Version: r.Version, Resource: r.Name}, namespace)
			for _, u := range objects {
				c.manifests = append(c.manifests, manifest{object: u})
			}
			switch {
			case err == nil:
			case kinds.Find(name) != nil, configuresGateways(name.Group), ctx.Err() != nil:
				return fmt.Errorf("list %s: %w", name, err)
			default:
				c.skipListing(name.String(), err)
			}
		}
	}

	if len(namespaces) > 0 {
		c.result.Warnings = append(c.result.Warnings, "only kubernetes_namespaces were searched for the old controller and for what depends on it")
	}
	return nil
}

// skipListing records a kind or group that Sluice's controller does not need. The check continues without it.
func (c *checker) skipListing(name string, err error) {
	reason := cmp.Or(string(apierrors.ReasonForError(err)), "request failed")
	c.unlisted[reason] = append(c.unlisted[reason], name)
}

// namespacesOf returns the namespaces in which to list a kind; "" stands for all.
func (c *checker) namespacesOf(name schema.GroupKind, namespaced bool, configured []string) []string {
	namespaces := c.dryRun.NamespacesOf(kinds.Find(name))
	switch {
	case namespaces != nil, kinds.Find(name) != nil && !configuresGateways(name.Group), oldcontroller.IsInert(name):
		return namespaces
	case namespaced && len(configured) > 0:
		return configured
	}
	return []string{""}
}

// discover returns the preferred version of each kind.
func (c *checker) discover(ctx context.Context, api *kubernetes.Reader) (map[schema.GroupKind]metav1.APIResource, error) {
	var all metav1.APIGroupList
	if err := api.Get(ctx, "/apis", &all); err != nil {
		return nil, err
	}

	resources := map[schema.GroupKind]metav1.APIResource{}
	for _, group := range append(all.Groups, metav1.APIGroup{Versions: []metav1.GroupVersionForDiscovery{{Version: "v1"}}}) {
		watched := slices.ContainsFunc(kinds.All, func(kind *graph.Kind) bool { return kind.Resource.Group == group.Name })
		required := watched || configuresGateways(group.Name)
		if !required && oldcontroller.IsInert(schema.GroupKind{Group: group.Name}) {
			continue
		}

		root := "/apis"
		if group.Name == "" {
			root = "/api"
		}
		for _, version := range slices.Backward(group.Versions) {
			var list metav1.APIResourceList
			err := api.Get(ctx, path.Join(root, group.Name, version.Version), &list)
			if err != nil && required {
				return nil, err
			}
			if err != nil {
				c.skipListing(group.Name, err)
			}

			for _, r := range list.APIResources {
				if slices.Contains(r.Verbs, "list") {
					r.Version = version.Version
					resources[schema.GroupKind{Group: group.Name, Kind: r.Kind}] = r
				}
			}
		}
	}

	return resources, nil
}
