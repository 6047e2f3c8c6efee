package proxycache_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/proxycache"
)

func TestMissesCollapse(t *testing.T) {
	for _, test := range []struct {
		name     string
		config   string
		latency  time.Duration
		response pdktest.Response
		path     func(i int) string
		calls    int64 // upstream calls
		hits     int64
		duration time.Duration // total for all requests
	}{
		{
			name: "one call", latency: 3 * time.Second, response: pdktest.Response{Header: [][2]string{{"Content-Type", "text/plain"}}, Body: "b"},
			calls: 1, hits: 19, duration: 3 * time.Second,
		},
		{
			name: "one call each", latency: time.Second, response: pdktest.Response{Header: [][2]string{{"Content-Type", "text/plain"}}, Body: "b"},
			path: func(i int) string { return fmt.Sprint("/", i%4) }, calls: 4, hits: 16, duration: time.Second,
		},
		{
			name: "not storable", latency: time.Second, response: pdktest.Response{Status: 500, Header: [][2]string{{"Content-Type", "text/plain"}}, Body: "b"},
			calls: 20, duration: 2 * time.Second,
		},
		{
			name:     "fresh for nobody",
			config:   `,"cache_control":true`,
			latency:  time.Second,
			response: pdktest.Response{Header: [][2]string{{"Content-Type", "text/plain"}, {"Cache-Control", "no-store"}}, Body: "b"},
			calls:    20,
			duration: 2 * time.Second,
		},
		{
			name: "too slow", latency: 8 * time.Second, response: pdktest.Response{Header: [][2]string{{"Content-Type", "text/plain"}}, Body: "b"},
			calls: 20, duration: 13 * time.Second,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := pdktest.Build(t, pdktest.Options{Plugin: proxycache.Plugin, Config: `{"strategy":"memory"` + test.config + `}`})

				var calls, hits atomic.Int64
				var work sync.WaitGroup
				began := time.Now()
				for i := range 20 {
					path := "/"
					if test.path != nil {
						path = test.path(i)
					}
					work.Go(func() {
						r := p.DoWith(pdktest.Request{Path: path, At: time.Now()}, func(x *pdk.Exchange) pdktest.Response {
							calls.Add(1)
							time.Sleep(test.latency)
							x.UpstreamFirst = time.Now()
							return test.response
						})
						if r.Err != nil || r.Body != "b" {
							t.Errorf("%d %q %v", r.Status, r.Body, r.Err)
						}
						if r.Get("X-Cache-Status") == "Hit" {
							hits.Add(1)
							if r.Get("age") != "0" {
								t.Errorf("age %q", r.Get("age"))
							}
						}
					})
				}
				work.Wait()
				if calls.Load() != test.calls || hits.Load() != test.hits || time.Since(began) != test.duration {
					t.Errorf("%d calls, %d hits in %v; want %d, %d in %v", calls.Load(), hits.Load(), time.Since(began), test.calls, test.hits, test.duration)
				}

				// After an uncacheable response, requests for the same key no longer wait for each
				// other.
				began = time.Now()
				for range 3 {
					work.Go(func() {
						p.DoWith(pdktest.Request{Path: "/x", At: time.Now()}, func(*pdk.Exchange) pdktest.Response {
							time.Sleep(time.Second)
							return pdktest.Response{Status: 500, Body: "b"}
						})
					})
					work.Wait()
				}

				for range 3 {
					work.Go(func() {
						p.DoWith(pdktest.Request{Path: "/x", At: time.Now()}, func(*pdk.Exchange) pdktest.Response {
							time.Sleep(time.Second)
							return pdktest.Response{Status: 500, Body: "b"}
						})
					})
				}
				work.Wait()
				if took := time.Since(began); took != 4*time.Second {
					t.Errorf("after an answer that is not stored they take %v", took)
				}
			})
		})
	}
}

func TestVariantsAreBounded(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: proxycache.Plugin, Config: `{"strategy":"memory","cache_control":true}`})
	resp := pdktest.Response{Header: [][2]string{{"Content-Type", "text/plain"}, {"Cache-Control", "max-age=60"}, {"Vary", "A"}}, Body: "b"}
	do := func(i int) string {
		r := p.DoWith(pdktest.Request{Header: [][2]string{{"A", fmt.Sprint(i)}}}, func(*pdk.Exchange) pdktest.Response { return resp })
		return r.Get("X-Cache-Status")
	}
	for i := range 40 {
		do(i)
	}
	hits := 0
	for i := 39; i >= 0; i-- {
		if do(i) == "Hit" {
			hits++
		} else {
			break
		}
	}
	if hits != 16 {
		t.Errorf("%d of 40 variants are kept, want 16", hits)
	}
}

func TestSlowClientReleasesWaiters(t *testing.T) {
	for _, test := range []struct {
		name        string
		slowClients int
		// after is when the fast clients arrive.
		// waited is how long they are expected to wait for the slow clients.
		after, waited time.Duration
	}{
		{"a waiter takes over", 1, 0, 200 * time.Millisecond},
		{"slow clients do not queue up", 30, 250 * time.Millisecond, 150 * time.Millisecond},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := pdktest.Build(t, pdktest.Options{Plugin: proxycache.Plugin, Config: `{"strategy":"memory"}`})
				var slow, fast sync.WaitGroup

				// slowGet simulates a client that reads one byte every 150 ms.
				slowGet := func() {
					x := p.NewExchange(pdktest.Request{At: time.Now()})
					defer p.Phases.Log(x)
					if _ = p.Phases.Access(x); x.Exited() {
						return
					}

					x.Source, x.Response.Status, x.Response.ContentLength = pdk.SourceUpstream, 200, 100
					x.Response.Body = strings.NewReader(strings.Repeat("b", 100))
					x.Response.Header.Set("Content-Type", "text/plain")
					_, _ = p.Phases.Capture(x), p.Phases.HeaderFilter(x)
					for range 100 {
						_, _ = x.Response.Body.Read(make([]byte, 1))
						time.Sleep(150 * time.Millisecond)
					}
				}

				for range test.slowClients {
					slow.Go(slowGet)
				}
				synctest.Wait()
				time.Sleep(test.after)

				began := time.Now()
				var calls atomic.Int64
				for range 10 {
					fast.Go(func() {
						r := p.DoWith(pdktest.Request{At: time.Now()}, func(*pdk.Exchange) pdktest.Response {
							calls.Add(1)
							time.Sleep(time.Second)
							return pdktest.Response{Header: [][2]string{{"Content-Type", "text/plain"}}, Body: "b"}
						})
						if r.Body != "b" {
							t.Errorf("%d %q %v", r.Status, r.Body, r.Err)
						}
					})
				}
				fast.Wait()

				if waited := time.Since(began) - time.Second; waited != test.waited || calls.Load() != 1 {
					t.Errorf("waited %v and made %d calls; want %v and 1", waited, calls.Load(), test.waited)
				}
				slow.Wait()
			})
		})
	}
}

func TestFullBudgetOnlySkipsStoring(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: proxycache.Plugin, Config: `{"strategy":"memory"}`})
	body := strings.Repeat("b", 100<<10)
	for _, step := range []struct {
		budget int64
		status string
	}{{64 << 10, "Miss"}, {0, "Miss"}, {64 << 10, "Hit"}} {
		r := p.DoWith(pdktest.Request{MemoryBudget: step.budget}, func(*pdk.Exchange) pdktest.Response {
			return pdktest.Response{Header: [][2]string{{"Content-Type", "text/plain"}}, Body: body}
		})
		if r.Body != body || r.Get("X-Cache-Status") != step.status {
			t.Errorf("budget %d: %d %s with %d bytes, want %s", step.budget, r.Status, r.Get("X-Cache-Status"), len(r.Body), step.status)
		}
	}
}

func TestRequestThatEndsWithoutAResponseReleasesWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := build(t, "")
		began := time.Now()
		x := p.NewExchange(pdktest.Request{At: began})
		_ = p.Phases.Access(x)
		time.AfterFunc(time.Second, func() { p.Phases.Log(x) })
		p.Do(pdktest.Request{At: began})
		if got := time.Since(began); got != time.Second {
			t.Errorf("waited %v, want 1s", got)
		}
	})
}

// concurrentCalls sends three requests at once, and returns how many reach the upstream without waiting.
func concurrentCalls(p *pdktest.Plugin, upstream func(*pdk.Exchange) pdktest.Response) int64 {
	var calls atomic.Int64
	var work sync.WaitGroup
	defer work.Wait()
	for range 3 {
		work.Go(func() {
			p.DoWith(pdktest.Request{At: time.Now()}, func(x *pdk.Exchange) pdktest.Response {
				calls.Add(1)
				time.Sleep(time.Second)
				return upstream(x)
			})
		})
	}
	synctest.Wait()
	return calls.Load()
}

func TestRefreshesCollapseUnlessTheResponseIsNeverFresh(t *testing.T) {
	for control, want := range map[string]int64{"max-age=2": 1, "no-cache": 3} {
		synctest.Test(t, func(t *testing.T) {
			p := build(t, `{"strategy":"memory","cache_control":true}`)
			upstream := upstreamWith("{}", "Cache-Control", control, "ETag", `"a"`)
			p.DoWith(pdktest.Request{At: time.Now()}, upstream)
			time.Sleep(3 * time.Second)
			if got := concurrentCalls(p, upstream); got != want {
				t.Errorf("%s: got %d upstream calls at once, want %d", control, got, want)
			}
		})
	}
}

func TestCollapsingPausesForTenSecondsAfterASlowFailure(t *testing.T) {
	for after, want := range map[time.Duration]int64{9 * time.Second: 3, 11 * time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			p := build(t, "")
			p.DoWith(pdktest.Request{At: time.Now()}, func(*pdk.Exchange) pdktest.Response {
				time.Sleep(time.Minute)
				return pdktest.Response{Status: 504}
			})
			time.Sleep(after)
			if got := concurrentCalls(p, upstreamWith("{}")); got != want {
				t.Errorf("%v after the failure: got %d upstream calls at once, want %d", after, got, want)
			}
		})
	}
}
