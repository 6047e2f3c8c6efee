package ingress

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// nginxStreamTimeout is the default of ingress-nginx's proxy-stream-timeout, in milliseconds.
const nginxStreamTimeout = 600_000

// streamService matches namespace/name:port, and whether to receive and to send the PROXY protocol.
var streamService = regexp.MustCompile(`(?i)^([^/:]+)/([^/:]+):([^:]+)(?::(PROXY)?(?::(PROXY)?)?)?$`)

func translateStreamServices(v *graph.View, object *corev1.ConfigMap) {
	if graph.NameOf(object) == v.Config().TCPServices {
		addStreamServices(v, object, "tcp")
	}
	if graph.NameOf(object) == v.Config().UDPServices {
		addStreamServices(v, object, "udp")
	}
}

func addStreamServices(v *graph.View, object *corev1.ConfigMap, protocol string) {
	s := streamSource{ref: kinds.ConfigMap.Ref(object), object: object, protocol: protocol, seen: map[string]bool{}}
	var options backend.Options
	if protocol == "tcp" { // idle UDP sessions would pile up; ingress-nginx ends them after one response
		options = backend.Options{ReadTimeout: nginxStreamTimeout, WriteTimeout: nginxStreamTimeout}
	}

	for _, key := range slices.Sorted(maps.Keys(object.Data)) {
		port, err := strconv.ParseUint(key, 10, 16)
		parts := streamService.FindStringSubmatch(strings.TrimSpace(object.Data[key]))
		switch {
		case err != nil || port == 0 || parts == nil:
			v.Warn(s.ref, "NotServed", "key %s: expected a port, with the value namespace/service:port", key)
			continue
		case protocol == "tcp" && parts[5] != "":
			v.Warn(s.ref, "NotServed", "key %s: sending the PROXY protocol to one Service is not supported", key)
			continue
		case protocol == "tcp" && parts[4] != "":
			v.WarnKey(s.ref, key, "IgnoredKey", "key %s: PROXY has no effect here; give the port the flag proxy_protocol in stream_listen", key)
		}

		s.add(v, int(port), "", backend.Ref{
			Service: graph.Name{Namespace: parts[1], Name: parts[2]},
			Port:    intstr.Parse(parts[3]),
			Options: options,
		})
	}
}
