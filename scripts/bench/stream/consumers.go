package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"time"
)

const (
	// consumersPart is the name of the benchmark of a data plane's memory with many consumers.
	consumersPart = "consumers"
	// goalConsumers is the number of consumers that its goals are for.
	goalConsumers = 1_000_000
	// Its traffic sends requestsPerKey requests with each of activeKeys keys, on keyConnections connections.
	activeKeys     = 100_000
	requestsPerKey = 3
	keyConnections = 8
)

// apiKey returns the key of the i-th consumer. It is as long as a generated one.
func apiKey(i int) string { return fmt.Sprintf("key-%028d", i) }

// writeConsumers adds consumers with a key each to a document.
func writeConsumers(w io.Writer, count int) {
	_, _ = io.WriteString(w, `,"consumers":`)
	writeArray(w, count, func(i int) {
		_, _ = fmt.Fprintf(w, `{"username":"c%d","keyauth_credentials":[{"key":%q}]}`, i, apiKey(i))
	})
}

// keyedAPI starts a document with an open route and one that requires a key.
const keyedAPI = `{"_format_version":"3.0","plugins":[` + respond + `],"services":[{"name":"s0","host":"127.0.0.1","port":9,"routes":[` +
	`{"name":"open","paths":["/s0/r0"]},{"name":"keyed","paths":["/keyed"],"plugins":[{"name":"key-auth"}]}]}]`

// writeKeyedAPI generates consumers, and a route that requires one of their keys.
func writeKeyedAPI(w io.Writer, consumers int) {
	_, _ = io.WriteString(w, keyedAPI)
	writeConsumers(w, consumers)
	_, _ = io.WriteString(w, "}")
}

// measureConsumers measures a data plane's memory after its first sync, after a restart and under traffic.
func (b *bench) measureConsumers(ctx context.Context) (err error) {
	size := formatCount(b.o.consumers) + " consumers"
	fmt.Printf("%s: loading\n", size)
	p, err := startPlanes(ctx, filepath.Join(b.dir, consumersPart), b.o.bin, b.o.consumers, writeKeyedAPI)
	defer func() { err = errors.Join(err, p.stop()) }()

	if err != nil {
		return err
	}
	if err := b.addSettledMemory(ctx, p, size, "its first sync"); err != nil {
		return err
	}
	if err := p.data.Stop(time.Minute); err != nil {
		return err
	}
	if err := p.startData(ctx); err != nil {
		return err
	}

	if err := b.addSettledMemory(ctx, p, size, "a start from its disk cache"); err != nil {
		return err
	}

	keys := min(activeKeys, b.o.consumers)
	highest, err := p.useKeys(ctx, keys, b.o.consumers/keys, requestsPerKey)
	if err != nil {
		return err
	}

	b.table.add("data plane memory with "+formatCount(keys)+" keys in use", size, goal{}, toMiB(highest), "MiB", "",
		fmt.Sprintf("highest RSS during %d requests with each key", requestsPerKey))
	return nil
}

func toMiB(bytes int64) float64 { return float64(bytes) / (1 << 20) }

// addSettledMemory adds rows for the data plane's memory once it is steady, and for its peak.
func (b *bench) addSettledMemory(ctx context.Context, p *planes, size, event string) error {
	u, err := p.steadyUsage(ctx)
	if err != nil {
		return err
	}
	var settled, peak goal
	if b.o.consumers == goalConsumers {
		settled = goal{800, 600}
		peak = goal{1.2 * 1024, 1024}
	}
	b.table.add("data plane memory after "+event, size, settled, toMiB(u.resident), "MiB",
		formatNumber(u.cpu.Seconds())+" s of CPU", "steady RSS; one key for each consumer")
	b.table.add("data plane peak during "+event, size, peak, toMiB(u.peak), "MiB", "", "highest RSS of the process")
	return nil
}

// steadyUsage waits until the data plane's RSS has stayed within 1 % for steadyTime, and returns its usage.
// It watches RSS rather than CPU use, which on a busy machine can be low before the garbage has been released.
func (p *planes) steadyUsage(ctx context.Context) (resourceUsage, error) {
	const steadyTime = 30 * time.Second
	ctx, cancel := context.WithTimeout(ctx, 10*steadyTime)
	defer cancel()

	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()

	var level int64
	since := time.Now()
	for {
		u, err := usageOf(p.data)
		if change := u.resident - level; max(change, -change) > level/100 {
			level = u.resident
			since = time.Now()
		}
		if err != nil || time.Since(since) >= steadyTime {
			return u, err
		}

		select {
		case <-ctx.Done():
			return u, fmt.Errorf("wait for steady memory: %w", ctx.Err())
		case <-ticker.C:
		}
	}
}

// useKeys sends requests with the key of every step-th consumer. It returns the data plane's highest RSS in bytes.
func (p *planes) useKeys(ctx context.Context, keys, step, perKey int) (highest int64, err error) {
	const requestsPerSample = 2000
	total := keys * perKey
	for from := 0; from < total; from += requestsPerSample {
		to := min(from+requestsPerSample, total)
		errs := make([]error, keyConnections)
		var work sync.WaitGroup
		for c := range keyConnections {
			work.Go(func() {
				for i := from + c; i < to && errs[c] == nil; i += keyConnections {
					_, _, errs[c] = p.sendRequest(ctx, "GET", "http://"+p.proxy+"/keyed?apikey="+apiKey(i%keys*step), nil, 200)
				}
			})
		}

		work.Wait()
		u, err := usageOf(p.data)
		if err := errors.Join(err, errors.Join(errs...)); err != nil {
			return 0, err
		}
		highest = max(highest, u.resident)
	}

	return highest, nil
}
