package router_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// pathWords are used to build paths with shared prefixes, as in a real service catalogue.
var pathWords = []string{
	"accounts", "billing", "catalog", "delivery", "events", "files", "gateway", "history",
	"identity", "jobs", "keys", "ledger", "media", "notify", "orders", "payments",
}

func cataloguePath(i int) string {
	return fmt.Sprintf("/%s/v%d/%s-%d", pathWords[i%16], 1+i/16%3, pathWords[i/48%16], i/768)
}

// catalogueRoutes returns n routes with one path each.
func catalogueRoutes(n int) []*entity.Route {
	out := make([]*entity.Route, n)
	for i := range out {
		out[i] = &entity.Route{
			ID:        uuids.V5(uuids.NamespaceOID, []byte(fmt.Sprint(i))).String(),
			Paths:     []string{cataloguePath(i)},
			Protocols: []string{"http", "https"},
		}
	}
	return out
}

// hostRoutes returns n routes on n/5 hosts, one in eight of them a wildcard.
func hostRoutes(n int) []*entity.Route {
	out := catalogueRoutes(n)
	for i, r := range out {
		host := fmt.Sprintf("tenant-%d.example.com", i/5)
		if i/5%8 == 0 {
			host = "*." + host
		}
		r.Hosts, r.Paths = []string{host}, []string{[]string{"/", "/api", "/api/v2", "/static", "/admin"}[i%5]}
	}
	return out
}

func benchmarkMatch(b *testing.B, routes []*entity.Route, request func(i int) expression.Request) {
	table, _, errs := router.New("").Update(routes, nil)
	if len(errs) > 0 {
		b.Fatal(errs)
	}

	d := rand.New(rand.NewPCG(seed, 9))
	header := &pdk.Header{}
	header.Add("Accept", "*/*")
	header.Add("User-Agent", "bench")
	requests := make([]router.Request, 4096)
	for i := range requests {
		requests[i].Request = request(d.IntN(len(routes)))
		requests[i].Header, requests[i].Method, requests[i].Protocol, requests[i].Port = header, "GET", "http", 80
	}

	// Use medians of small batches, because the machine may be busy.
	const batch = 16
	var m router.Match
	var times []float64
	i := 0
	b.ReportAllocs()
	for b.Loop() {
		began := time.Now()
		for range batch {
			if !table.Match(&requests[i&4095], &m) {
				b.Fatalf("no match for %+v", requests[i&4095])
			}
			i++
		}
		times = append(times, float64(time.Since(began))/batch)
	}

	slices.Sort(times)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(times[len(times)/2], "p50-ns/match")
	b.ReportMetric(times[len(times)*99/100], "p99-ns/match")
}

func BenchmarkMatch(b *testing.B) {
	for _, n := range []int{1, 1_000, 100_000, 1_000_000} {
		b.Run(fmt.Sprintf("prefix/%d", n), func(b *testing.B) {
			benchmarkMatch(b, catalogueRoutes(n), func(i int) expression.Request {
				return expression.Request{Host: "api.example.com", Path: cataloguePath(i) + "/items/42"}
			})
		})
		b.Run(fmt.Sprintf("host/%d", n), func(b *testing.B) {
			routes := hostRoutes(n)
			benchmarkMatch(b, routes, func(i int) expression.Request {
				host := routes[i].Hosts[0]
				if host[0] == '*' {
					host = "www" + host[1:]
				}
				return expression.Request{Host: host, Path: routes[i].Paths[0] + "/x"}
			})
		})
	}
}

// BenchmarkUpdate changes 1 and 20,000 of 100,000 routes in one update.
func BenchmarkUpdate(b *testing.B) {
	for name, routes := range map[string][]*entity.Route{"prefix": catalogueRoutes(100_000), "host": hostRoutes(100_000)} {
		table, _, _ := router.New("").Update(routes, nil)
		for _, n := range []int{1, 20_000} {
			b.Run(fmt.Sprintf("%s/%d", name, n), func(b *testing.B) {
				var times []float64
				i := 0
				for b.Loop() {
					var put []*entity.Route
					for range n {
						r := *routes[i*7919%len(routes)]
						r.RegexPriority = i
						put = append(put, &r)
						i++
					}
					began := time.Now()
					table, _, _ = table.Update(put, nil)
					times = append(times, float64(time.Since(began))/1e3)
				}
				slices.Sort(times)
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(times[len(times)/2], "p50-us")
				b.ReportMetric(times[len(times)*99/100], "p99-us")
			})
		}
	}
}

// TestMemory checks that a route takes at most 1 KiB in the router.
func TestMemory(t *testing.T) {
	testkit.Integration(t)
	for name, routes := range map[string][]*entity.Route{"prefix": catalogueRoutes(100_000), "host": hostRoutes(100_000)} {
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		table, _, errs := router.New("").Update(routes, nil)
		runtime.GC()
		runtime.ReadMemStats(&after)
		each := float64(after.HeapAlloc-before.HeapAlloc) / float64(len(routes))
		t.Logf("%s: %.0f bytes a route", name, each)
		if len(errs) > 0 || table.Len() != len(routes) || each > 1024 {
			t.Errorf("%s: %v, %d routes of %.0f bytes", name, errs, table.Len(), each)
		}
		runtime.KeepAlive(routes)
	}
}
