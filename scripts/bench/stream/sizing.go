package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"time"
)

// sizingPart is the name of the benchmark that prints the sizing table of docs/production/sizing.md.
const sizingPart = "sizing"

// settleTime is the delay between a data plane's first response and the measurement of its memory.
const settleTime = 8 * time.Second

// measureSizing prints the memory and disk space that both planes need for typical configurations.
func (b *bench) measureSizing(ctx context.Context) error {
	fmt.Print("\n| Services and routes; customers | Control plane | Of that, anonymous | " +
		"Data plane | Data plane after a restart | Store | Disk cache |\n" +
		"|---:|---:|---:|---:|---:|---:|---:|\n")

	for _, size := range []struct {
		label               string
		services, customers int
	}{{"100 each", 100, 100}, {"1,000 each", 1_000, 1_000}, {"10,000 each", 10_000, 10_000}, {"10,000; 100,000", 10_000, 100_000}} {
		p, err := startPlanes(ctx, filepath.Join(b.dir, sizingPart), b.o.bin, size.services, typicalConfig(size.customers))
		var cells string
		if err == nil {
			cells, err = p.footprint(ctx)
		}
		if err := errors.Join(err, p.stop()); err != nil {
			return fmt.Errorf("sizing with %s: %w", size.label, err)
		}
		fmt.Printf("| %s | %s |\n", size.label, cells)
	}

	fmt.Println()
	return nil
}

// typicalConfig returns a generator of services and of a number of customers.
func typicalConfig(customers int) func(w io.Writer, services int) {
	return func(w io.Writer, services int) {
		_, _ = io.WriteString(w, `{"_format_version":"3.0"`)
		writeServices(w, services)
		writeCustomers(w, customers)
		_, _ = io.WriteString(w, "}")
	}
}

// writeServices adds services with a route each to a document. Every tenth service has a plugin.
func writeServices(w io.Writer, count int) {
	_, _ = io.WriteString(w, `,"services":`)
	writeArray(w, count, func(i int) {
		plugin := ""
		if i == 0 {
			plugin = respond
		} else if i%10 == 0 {
			plugin = `{"name":"rate-limiting","config":{"minute":1000}}`
		}
		_, _ = fmt.Fprintf(w, `{"name":"s%d","host":"127.0.0.1","port":9,"routes":[{"name":"r%[1]d","paths":["/s%[1]d/r0"]}],"plugins":[%s]}`, i, plugin)
	})
}

// footprint returns the cells of a row of the sizing table.
func (p *planes) footprint(ctx context.Context) (string, error) {
	settled := func() (resourceUsage, error) {
		time.Sleep(time.Until(p.servingSince.Add(settleTime)))
		return usageOf(p.data)
	}

	data, err := settled()
	if err != nil {
		return "", err
	}
	control, err := usageOf(p.control)
	if err != nil {
		return "", err
	}

	if err := p.data.Stop(30 * time.Second); err != nil {
		return "", err
	}
	if err := p.startData(ctx); err != nil {
		return "", err
	}
	restarted, err := settled()
	if err != nil {
		return "", err
	}

	store, storeErr := directorySize(filepath.Join(p.dir, "cp"))
	cache, cacheErr := directorySize(filepath.Join(p.dir, "dp", "cache"))
	mb := func(bytes int64) float64 { return float64(bytes) / 1e6 }
	return fmt.Sprintf("%.0f MB (%.0f) | %.0f MB | %.0f MB | %.0f MB | %.0f MB | %.1f MB",
		mb(control.resident), mb(control.peak), mb(control.anonymous),
		mb(data.resident), mb(restarted.resident), mb(store), mb(cache)), errors.Join(storeErr, cacheErr)
}

// directorySize returns the total size of the files in a directory tree, in bytes.
func directorySize(dir string) (total int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			total += info.Size()
		}
		return err
	})
	return total, err
}
