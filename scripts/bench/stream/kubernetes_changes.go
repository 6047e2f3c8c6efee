package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/scripts/bench/pace"
)

// trafficRate is the number of requests per second that must not fail.
const trafficRate = 200

// changeRoute adds a new path to a route, and returns how long after the API server's response it was served.
func (k *kubernetesBench) changeRoute(ctx context.Context, i int) (time.Duration, error) {
	route := i % k.routes
	path := fmt.Sprintf("/anything/new-%d", time.Now().UnixNano())
	if err := k.cluster.Do(ctx, http.MethodPatch, fmt.Sprintf("%s/httproutes/r%d", gatewayAPI, route), routeSpec(route, path), nil); err != nil {
		return 0, err
	}
	return k.timeUntilServed(ctx, path, "")
}

// moveEndpoint replaces the endpoint of the Service "moving", and returns how long after the API server's
// response the new one got a request.
func (k *kubernetesBench) moveEndpoint(ctx context.Context, i int) (time.Duration, error) {
	ip := fmt.Sprintf("10.99.0.%d", 1+i%200) // All of 10.99.0.0/16 is local in the sandbox.
	if err := k.cluster.Do(ctx, http.MethodPatch, endpointSlices+"/moving", "endpoints: [{addresses: ["+ip+"]}]", nil); err != nil {
		return 0, err
	}
	return k.timeUntilServed(ctx, routePath(1), ip+":")
}

// timeUntilServed requests a path until it gets 200 with a body that starts with prefix.
func (k *kubernetesBench) timeUntilServed(ctx context.Context, path, prefix string) (time.Duration, error) {
	for began := time.Now(); ; {
		status, body, err := k.send(ctx, http.MethodGet, k.gateway+path)
		took := time.Since(began)
		if err != nil || (status == http.StatusOK && strings.HasPrefix(body, prefix)) {
			return took, err
		}
		if took > 2*time.Minute {
			return 0, fmt.Errorf("GET %s: still status %d after %v: %.200s", path, status, took, body)
		}
		time.Sleep(max(200*time.Microsecond, took/100)) // Leave the CPU to the change.
	}
}

func (k *kubernetesBench) send(ctx context.Context, method, url string) (status int, body string, err error) {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return 0, "", err
	}
	response, err := k.client.Do(request)
	if err != nil {
		return 0, "", err
	}
	data, err := io.ReadAll(response.Body)
	return response.StatusCode, string(data), errors.Join(err, response.Body.Close())
}

// withTraffic counts the requests that fail while disturb runs. They are POSTs, which clients and
// gateways do not repeat, to the routes that changeRoute changes.
func (k *kubernetesBench) withTraffic(ctx context.Context, what string, disturb func() error) error {
	fmt.Println("Kubernetes: sending requests during", what)
	var sent, failed atomic.Int64
	load := &pace.Load{Connections: 4, Send: func(context.Context) error {
		status, body, err := k.send(ctx, http.MethodPost, k.gateway+routePath(rand.IntN(min(k.routes, changeCount))))
		sent.Add(1)
		if err == nil && status == http.StatusOK {
			return nil
		}
		if failures := failed.Add(1); failures == 1 {
			fmt.Printf("Kubernetes: the first failure: status %d, error %v: %.200s\n", status, err, body)
		}
		return nil
	}}

	loading, stop := context.WithCancel(ctx)
	var work sync.WaitGroup
	work.Go(func() { _, _ = load.Run(loading, trafficRate, time.Hour) })
	err := disturb()
	stop()
	work.Wait()

	if err == nil {
		k.table.addFailures("Kubernetes: failed requests during "+what, k.size(), failed.Load(), sent.Load(),
			fmt.Sprintf("%d POSTs per second through the Gateway's load balancer", trafficRate))
	}
	return err
}
