package kubernetes

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

func TestProgrammedFollowsTheDataPlanes(t *testing.T) {
	const needed = 5
	behind, current := fleet{connected: true, revision: needed - 1}, fleet{connected: true, revision: needed}
	for _, test := range []struct {
		name   string
		fleets []fleet
		after  time.Duration
		// The conditions before, and as written; "" means no write.
		before, want metav1.ConditionStatus
	}{
		{"acknowledged", []fleet{current}, 0, "Unknown", "True"},
		{"unchanged", []fleet{current}, 0, "True", ""},
		{"acknowledgment on its way", []fleet{behind}, time.Second, "Unknown", ""},
		{"acknowledgment late", []fleet{behind}, ackPatience, "Unknown", "False"},
		{"catching up after a new leader", []fleet{behind}, ackPatience, "True", ""},
		{"stuck", []fleet{behind}, ackGrace, "True", "False"},
		{"a new node joins", []fleet{current, {connected: true}}, ackGrace, "True", ""},
		{"nodes reconnect", []fleet{current, {}}, ackPatience, "True", ""},
		{"a node is back but not yet verified", []fleet{current, {}, {connected: true}}, ackPatience, "True", ""},
		{"no node", []fleet{current, {}}, ackGrace, "True", "False"},
		{"held back", []fleet{{connected: true, revision: needed, heldBack: map[string]string{"unit": "held"}}}, 0, "True", "False"},
		{"a node has yet to complete its list", []fleet{current, {connected: true, revision: needed, incomplete: true}}, ackPatience, "True", ""},
		{"perhaps held back", []fleet{current, {connected: true, revision: needed, incomplete: true}}, ackGrace, "True", "False"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				object := &kinds.Consumer{Status: kinds.Conditions{Conditions: []metav1.Condition{{Status: test.before}}}}
				ref := kinds.KongConsumer.Ref(object)
				r := newReporter(nil, newObjectCache(kinds.All), graph.Name{}, hclog.NewNullLogger(), &metrics{})
				defer r.stop()

				r.update(map[string]*report{"unit": {
					revision:   needed,
					at:         time.Now().Add(-time.Hour),
					translated: []metav1.Object{object},
					statuses: []graph.Status{{
						Object: ref, Update: func(o metav1.Object, p graph.Progress) {
							o.(*kinds.Consumer).Status.Conditions[0].Status = map[bool]metav1.ConditionStatus{true: "True", false: "False"}[p.Programmed]
						},
					}},
				}}, maps.Keys(map[graph.Ref]bool{}))

				for _, f := range test.fleets {
					r.setFleet(f)
				}
				time.Sleep(test.after)

				updates, _ := r.planStatus(statusTask(ref), object)
				updated, err := changedStatus(ref.Kind, object, updates)
				var got metav1.ConditionStatus
				if updated != nil {
					got = updated.(*kinds.Consumer).Status.Conditions[0].Status
				}
				if err != nil || got != test.want {
					t.Errorf("wrote %q (%v), want %q", got, err, test.want)
				}
			})
		})
	}
}

func TestUndecodableObjectIsBrokenButPresent(t *testing.T) {
	plugin := func(field string) *item {
		return decode(kinds.KongPlugin.Kind, &unstructured.Unstructured{
			Object: map[string]any{"metadata": map[string]any{"name": "p"}, "plugin": "cors", field: 1},
		})
	}
	if i := plugin("status"); i.err != nil {
		t.Errorf("a foreign status broke the object: %v", i.err)
	}
	var rejection error
	var readable bool
	g := graph.New(graph.Options{Translators: []*graph.Translator{graph.NewTranslator("test", kinds.KongPlugin, func(v *graph.View, p *kinds.Plugin) {
		rejection, readable = v.Rejection(), kinds.KongPlugin.Get(v, "", p.Name) != nil
	})}})
	i := plugin("protocols")
	g.SetPartial(graph.Ref{Kind: kinds.KongPlugin.Kind, Name: graph.NameOf(i.object)}, i.object, i.unknown, i.err)
	if g.Flush(); rejection == nil || readable {
		t.Errorf("rejection %v, readable %v; want an error and false", rejection, readable)
	}
}
