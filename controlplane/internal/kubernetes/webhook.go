package kubernetes

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admission/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/validation"
)

const (
	// maxReviewBytes fits two versions of the largest object that the API server accepts.
	maxReviewBytes    = 7 << 20
	concurrentReviews = 4
)

// reviewContext lists the kinds that decide whether and how an object is translated. A review sees no
// others, so it cannot reveal a Secret.
var reviewContext = []*graph.Kind{
	kinds.IngressClass.Kind, kinds.GatewayClass.Kind, kinds.Gateway.Kind, kinds.ListenerSet.Kind, kinds.Namespace.Kind, kinds.ConfigMap.Kind,
}

// Webhook returns the handler of a validating admission webhook. It works on followers too.
func (c *Controller) Webhook() http.Handler {
	slots := make(chan struct{}, concurrentReviews)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-r.Context().Done():
			return
		}
		var in admissionv1.AdmissionReview
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxReviewBytes)).Decode(&in)
		if err != nil || in.Request == nil {
			http.Error(w, "expected an AdmissionReview of at most 7 MiB", http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		response := c.admit(in.Request)
		_ = json.NewEncoder(w).Encode(admissionv1.AdmissionReview{TypeMeta: in.TypeMeta, Response: response})
	})
}

func (c *Controller) admit(r *admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse {
	response := &admissionv1.AdmissionResponse{UID: r.UID, Allowed: true}
	if !c.allListed() {
		response.Warnings = []string{"not checked: Sluice has not read the cluster yet"}
		return response
	}
	faults, warnings := c.review(r.Object.Raw)
	response.Warnings = warnings
	if len(faults) == 0 {
		return response
	}
	if before, _ := c.review(r.OldObject.Raw); len(before) > 0 { // a repair may take several steps
		response.Warnings = append(response.Warnings, faults...)
		return response
	}
	response.Allowed = false
	response.Result = &metav1.Status{Code: http.StatusBadRequest, Message: "if this were applied: " + strings.Join(faults, "; ")}
	return response
}

// review translates an object in a graph of its own. It leaves out problems that involve other objects,
// because those may be applied next.
func (c *Controller) review(manifest []byte) (faults, warnings []string) {
	object := &unstructured.Unstructured{}
	err := object.UnmarshalJSON(manifest)
	if err != nil || object.GetDeletionTimestamp() != nil {
		return nil, nil
	}
	ref := graph.Ref{Kind: kinds.Find(object.GroupVersionKind().GroupKind()), Name: graph.NameOf(object)}
	if !isWatched(c.watchers, ref) {
		return nil, nil
	}

	validator := validation.Validator{Catalog: c.o.Catalog, Kinds: c.o.Kinds}
	checks := slices.Concat(translators(), kong.PluginChecks, []*graph.Translator{nginx.ConfigMapCheck})
	g := graph.New(graph.Options{Config: c.config, Translators: checks, Validate: validator.Validate, OnPanic: c.logPanic})
	if kept := c.kept.stored.Load(); kept != nil && len(kept.Data) > 0 {
		g.Set(nginx.KeptRef, kept)
	} else if ref.Kind == kinds.ConfigMap.Kind { // so that even a first version is checked as an edit
		g.Set(nginx.KeptRef, &kinds.ConfigMaps{Data: kinds.ConfigMapData{ref.Name.String(): nil}})
	}

	i := decode(ref.Kind, object)
	g.SetPartial(ref, i.object, i.unknown, i.err)
	for ran := g.Flush(); len(ran) > 0; ran = g.Flush() {
		for _, u := range ran {
			u.Reads(func(read graph.Ref) bool {
				if read.Name.Name != "" && g.Object(read) == nil {
					g.Set(read, c.reviewObject(read))
				}
				return false
			})
		}
	}

	mayBeForeign := ref.Kind == kinds.KongPlugin.Kind && !c.servesPlugin(object)
	for u := range g.Units() {
		for _, e := range EventsOf(u) {
			isSummary := strings.HasPrefix(e.Reason, "NoValid") // such an event only sums up references
			if e.Object != ref || e.BlamesAnother() || isSummary {
				continue
			}

			switch {
			case mayBeForeign:
				warnings = append(warnings, "if an object that Sluice serves names this plugin: "+e.Message)
			case Refuses(g, e):
				faults = append(faults, e.Message)
			default:
				warnings = append(warnings, e.Message)
			}
		}
	}

	slices.Sort(faults)
	slices.Sort(warnings)
	return slices.Compact(faults), slices.Compact(warnings)
}

// servesPlugin reports whether a KongPlugin has the controller's class, or is named by a served object. A
// default class is no evidence, because every controller uses the KongPlugins that have no class.
func (c *Controller) servesPlugin(plugin metav1.Object) bool {
	_, named := c.namedPlugins.Load(graph.NameOf(plugin))
	return named || plugin.GetAnnotations()["kubernetes.io/ingress.class"] == c.config.IngressClass
}

// trackNamedPlugin maintains namedPlugins, because reviews cannot use the controller's graph.
func (c *Controller) trackNamedPlugin(ref graph.Ref, isRead bool) {
	if ref.Kind != kinds.KongPlugin.Kind {
		return
	}
	if isRead {
		c.namedPlugins.Store(ref.Name, struct{}{})
	} else {
		c.namedPlugins.Delete(ref.Name)
	}
}

// reviewObject returns what a review sees of another object, or nil.
func (c *Controller) reviewObject(ref graph.Ref) metav1.Object {
	if ref.Kind == kinds.KongPlugin.Kind { // a missing one would hide the next error
		return &kinds.Plugin{ObjectMeta: metav1.ObjectMeta{Namespace: ref.Name.Namespace, Name: ref.Name.Name}, Disabled: true}
	}
	if slices.Contains(reviewContext, ref.Kind) {
		return c.cache.get(ref)
	}
	return nil
}
