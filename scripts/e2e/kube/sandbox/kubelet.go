package sandbox

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

const (
	nodeName    = "node"
	kubeletPort = "10250"
)

// startKubelet registers the node, runs every pod on it and serves their logs and streams.
func (s *Sandbox) startKubelet(ctx context.Context) error {
	if err := s.Do(ctx, http.MethodPost, "/api/v1/nodes", `
metadata: {name: `+nodeName+`}
status:
  addresses: [{type: InternalIP, address: `+nodeIP+`}]
  conditions: [{type: Ready, status: "True"}]
  daemonEndpoints: {kubeletEndpoint: {Port: `+kubeletPort+`}}`, nil); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", nodeIP+":"+kubeletPort)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /containerLogs/{namespace}/{pod}/{container}", s.serveLogs)
	mux.HandleFunc("/exec/{namespace}/{pod}/{container}", s.serveStream)
	mux.HandleFunc("/attach/{namespace}/{pod}/{container}", s.serveStream)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	s.tasks.Go(func() {
		err := server.ServeTLS(listener, s.CertFile, s.KeyFile)
		s.warn(ctx, "the kubelet's server stopped", err)
	})

	known := map[types.UID]*pod{}
	ip := netip.MustParseAddr(nodeIP)
	watch(ctx, s, "/api/v1/pods", func(object *corev1.Pod, deleted bool) {
		p := known[object.UID]
		if p == nil && !deleted {
			ip = ip.Next()
			p = &pod{
				Pod:     object,
				sandbox: s,
				ip:      ip,
				deleted: make(chan time.Duration, 1),
				dir:     filepath.Join(s.Dir, "pods", fmt.Sprintf("%s_%s_%.8s", object.Namespace, object.Name, object.UID)),
			}
			known[object.UID] = p
			s.pods.Store(object.Namespace+"/"+object.Name, p)
			s.pods.Store(object.Namespace+"/"+p.hostname(), p)
			s.tasks.Go(func() { p.run(ctx) })
		}
		if p != nil && (deleted || object.DeletionTimestamp != nil) {
			p.requestDeletion(object.DeletionGracePeriodSeconds)
		}
		if deleted {
			delete(known, object.UID)
		}
	})
	return nil
}

// Exec runs a command in the container of a running pod, as kubectl exec does.
func (s *Sandbox) Exec(ctx context.Context, namespace, name string, command ...string) error {
	if s.Process(namespace, name) == nil {
		return fmt.Errorf("the pod %s/%s is not running", namespace, name)
	}
	p, _ := s.pods.Load(namespace + "/" + name)
	return p.(*pod).exec(ctx, command)
}

// Process returns the current process of the newest pod with a name or hostname, or nil.
func (s *Sandbox) Process(namespace, name string) *process.Process {
	if p, ok := s.pods.Load(namespace + "/" + name); ok {
		return p.(*pod).process.Load()
	}
	return nil
}
