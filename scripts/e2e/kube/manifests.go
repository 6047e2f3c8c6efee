package kube

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"sigs.k8s.io/yaml"
)

var documentSeparator = regexp.MustCompile(`(?m)^---[ \t]*$`)

// objectHeader holds the fields that locate an object.
type objectHeader struct {
	APIVersion, Kind string
	Metadata         struct{ Namespace, Name string }
}

// resource is an entry of the API server's discovery document.
type resource struct {
	Name, Kind string
	Namespaced bool
}

// Apply creates or updates the objects of a YAML stream with server-side apply. Objects without a
// namespace go to the default namespace. Unknown fields are errors.
func (c *Cluster) Apply(ctx context.Context, manifests string) error {
	return c.forEachObject(ctx, manifests, func(path, document string) error {
		return c.do(ctx, http.MethodPatch, path+"?fieldManager=test&force=true&fieldValidation=Strict", "application/apply-patch+yaml", document, nil)
	})
}

// Delete deletes the objects of a YAML stream.
func (c *Cluster) Delete(ctx context.Context, manifests string) error {
	return c.forEachObject(ctx, manifests, func(path, _ string) error { return c.Do(ctx, http.MethodDelete, path, nil, nil) })
}

func (c *Cluster) forEachObject(ctx context.Context, manifests string, visit func(path, document string) error) error {
	for _, document := range documentSeparator.Split(manifests, -1) {
		var header *objectHeader
		if err := yaml.Unmarshal([]byte(document), &header); err != nil {
			return fmt.Errorf("parse manifest: %w", err)
		} else if header == nil { // only comments
			continue
		}
		path, err := c.objectPath(ctx, header)
		if err != nil {
			return err
		}
		if err := visit(path, document); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) objectPath(ctx context.Context, h *objectHeader) (string, error) {
	if h.APIVersion == "" || h.Kind == "" || h.Metadata.Name == "" {
		return "", fmt.Errorf("manifest needs apiVersion, kind and metadata.name, got %+v", *h)
	}
	r, err := c.waitForKind(ctx, h.APIVersion, h.Kind)
	if err != nil {
		return "", err
	}
	path := groupPath(h.APIVersion)
	if r.Namespaced {
		path += "/namespaces/" + cmp.Or(h.Metadata.Namespace, "default")
	}
	return path + "/" + r.Name + "/" + h.Metadata.Name, nil
}

func groupPath(apiVersion string) string {
	if apiVersion == "v1" {
		return "/api/v1"
	}
	return "/apis/" + apiVersion
}

// waitForKind returns the resource of a kind. It waits up to a minute, because the CRD may be new.
func (c *Cluster) waitForKind(ctx context.Context, apiVersion, kind string) (r resource, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := poll(ctx, func(ctx context.Context) error {
		r, err = c.discover(ctx, apiVersion, kind)
		return err
	}); err != nil {
		return r, fmt.Errorf("find kind %s in %s: %w", kind, apiVersion, err)
	}
	return r, nil
}

func (c *Cluster) discover(ctx context.Context, apiVersion, kind string) (resource, error) {
	key := apiVersion + "/" + kind
	if r, ok := c.resources.Load(key); ok {
		return r.(resource), nil
	}
	var list struct{ Resources []resource }
	if err := c.Get(ctx, groupPath(apiVersion), &list); err != nil {
		return resource{}, err
	}
	for _, r := range list.Resources {
		if r.Kind == kind && !strings.Contains(r.Name, "/") {
			c.resources.Store(key, r)
			return r, nil
		}
	}
	return resource{}, ErrNotFound
}

// InstallGatewayAPI installs the standard or experimental CRDs from the version of the Gateway API
// module that the working directory's module uses.
func (c *Cluster) InstallGatewayAPI(ctx context.Context, channel string) error {
	module, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api").Output()
	if err != nil {
		return fmt.Errorf("find module sigs.k8s.io/gateway-api: %w", err)
	}
	return c.InstallCRDs(ctx, filepath.Join(strings.TrimSpace(string(module)), "config", "crd", channel))
}

// InstallCRDs creates the CustomResourceDefinitions in the YAML files of a directory, and waits until
// they are served. It ignores other kinds.
func (c *Cluster) InstallCRDs(ctx context.Context, dir string) error {
	files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	if err != nil {
		return err
	}

	var installed []objectHeader
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		for _, document := range documentSeparator.Split(string(text), -1) {
			if !strings.Contains("\n"+document, "\nkind: CustomResourceDefinition") {
				continue
			}

			var crd struct {
				Spec struct {
					Group string
					Names struct{ Kind string }
				}
				Status struct{ StoredVersions []string }
			}
			if err := c.Do(ctx, http.MethodPost, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", document, &crd); err != nil {
				return err
			}
			installed = append(installed, objectHeader{APIVersion: crd.Spec.Group + "/" + crd.Status.StoredVersions[0], Kind: crd.Spec.Names.Kind})
		}
	}

	if len(installed) == 0 {
		return fmt.Errorf("no CustomResourceDefinitions in %s", dir)
	}
	for _, h := range installed {
		if _, err := c.waitForKind(ctx, h.APIVersion, h.Kind); err != nil {
			return err
		}
	}
	return nil
}
