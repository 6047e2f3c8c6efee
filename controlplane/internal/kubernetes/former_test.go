package kubernetes

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

func TestFormerServices(t *testing.T) {
	service := func(port int32, owner string) *corev1.Service {
		return &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: "a", ResourceVersion: "1", Labels: map[string]string{ownerLabel: owner}},
			Spec:       corev1.ServiceSpec{Ports: []corev1.ServicePort{{TargetPort: intstr.FromInt32(port)}}},
		}
	}

	for name, test := range map[string]struct {
		current *corev1.Service
		next    metav1.Object
		kept    bool
	}{
		"deleted":      {service(1, "proxy"), nil, true},
		"another port": {service(1, "proxy"), service(2, "proxy"), true},
		"same port":    {service(1, "proxy"), service(1, "proxy"), false},
		"not ours":     {service(1, ""), nil, false},
	} {
		var former formerServices
		g, ref, now := graph.New(graph.Options{}), kinds.Service.Ref(test.current), time.Now()
		kept := func() bool {
			return g.Object(graph.Ref{Kind: kinds.FormerService.Kind, Name: graph.Name{Name: "a@1"}}) != nil
		}

		g.Set(ref, test.current)
		former.record(g, ref, test.next, now)
		if former.expire(g, now.Add(formerServiceLifetime-time.Second)) || kept() != test.kept {
			t.Errorf("%s: kept is %v, want %v", name, kept(), test.kept)
		}
		if former.expire(g, now.Add(formerServiceLifetime)) != test.kept || kept() {
			t.Errorf("%s: the Service did not expire", name)
		}
	}
}
