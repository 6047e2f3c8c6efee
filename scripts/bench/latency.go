package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"
)

// writeStats holds the latency of configuration writes.
type writeStats struct {
	Count int `json:"count"`
	// AdminP50 is the Admin API's response time. ServedP50 and ServedP90 are the time from that
	// response until the route serves its first request. All are in milliseconds.
	AdminP50  float64 `json:"admin_p50_ms"`
	ServedP50 float64 `json:"served_p50_ms"`
	ServedP90 float64 `json:"served_p90_ms"`
}

// measureWriteLatency creates routes sequentially, with no other load, and times each one.
func (s *stack) measureWriteLatency(ctx context.Context, count int) (writeStats, error) {
	if err := s.configure(ctx, testCase{name: "writes", proxy: sluice, config: s.declarativeConfig("", 1, 1), path: "/r0"}); err != nil {
		return writeStats{}, err
	}

	var admin, served []time.Duration
	for i := range count {
		path := fmt.Sprintf("/written%d", i)
		start := time.Now()
		_, err := fetch(ctx, "POST", "http://"+s.admin+"/services/upstream/routes", `{"paths":["`+path+`"]}`,
			[]string{"Content-Type: application/json"}, http.StatusCreated)
		if err != nil {
			return writeStats{}, err
		}

		respondedAt := time.Now()
		for deadline := respondedAt.Add(5 * time.Second); ; {
			if _, err = fetch(ctx, "GET", "http://"+s.httpAddr[sluice]+path, "", nil, http.StatusOK); err == nil {
				break
			}
			if time.Now().After(deadline) {
				return writeStats{}, err
			}
		}
		admin = append(admin, respondedAt.Sub(start))
		served = append(served, time.Since(respondedAt))
	}

	slices.Sort(admin)
	slices.Sort(served)
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }
	return writeStats{
		Count:     count,
		AdminP50:  ms(admin[count/2]),
		ServedP50: ms(served[count/2]),
		ServedP90: ms(served[count*9/10]),
	}, nil
}

func printWriteLatency(out io.Writer, w writeStats) {
	printTable(out, "new routes\tAdmin API response, p50\tfrom then until served, p50 / p90\tgoal",
		[]string{fmt.Sprintf("%d\t%.1f ms\t%.1f / %.1f ms\t20 ms", w.Count, w.AdminP50, w.ServedP50, w.ServedP90)})
}
