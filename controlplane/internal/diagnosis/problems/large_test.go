package problems

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// largeLayout is a sound configuration with 10,000 routes.
type largeLayout struct {
	name string
	// route returns the conditions of a route, and plugin the name and config of its plugin, or "".
	route, plugin func(i int) string
	services      int
	extra         []string
}

func numbered(format string) func(int) string {
	return func(i int) string { return strings.ReplaceAll(format, "#", fmt.Sprint(i)) }
}

func onEverySecond(plugin string) func(int) string {
	return func(i int) string { return []string{plugin, ""}[i%2] }
}

func largeLayouts() []largeLayout {
	var addresses []string
	for i := range 5000 {
		addresses = append(addresses, fmt.Sprintf(`"198.18.%d.%d"`, i/250, i%250))
	}
	denyList := `plugins deny {"name":"ip-restriction","config":{"deny":[` + strings.Join(addresses, ",") + `]}}`
	const catchAll = `routes rest {"protocols":["http"],"paths":["/"],"service":{"id":"s0"}}`
	login := onEverySecond(`"name":"key-auth"`)

	return []largeLayout{
		{"no plugins", numbered(`"paths":["/api/#/"]`), numbered(""), 1000, nil},
		{"own backends", numbered(`"paths":["/api/#/"]`), login, 10000, nil},
		{"one backend", numbered(`"paths":["/api/#/"]`), login, 1, []string{catchAll}},
		{"gaps without guards", numbered(`"paths":["/api/#/"],"methods":["GET"]`), numbered(""), 1, []string{catchAll}},
		{"hosts", numbered(`"hosts":["h#.example.com"],"paths":["/"]`), login, 1, []string{catchAll}},
		{"20,000 hosts", numbered(`"hosts":["h#.example.com","www.h#.example.com"],"paths":["/api","/app"]`), login, 1, nil},
		{"headers", numbered(`"headers":{"x-tenant":["#"]},"paths":["/"]`), login, 1, []string{catchAll}},
		{"regexes", numbered(`"paths":["~/api/#/\\d+$"]`), login, 1, []string{catchAll}},
		{"regexes with one prefix", numbered(`"paths":["~/api/[^/]+/#$"]`), login, 1, []string{catchAll}},
		{"deny list", numbered(`"paths":["/api/#/"]`), onEverySecond(`"name":"ip-restriction","config":{"allow":["10.0.0.0/8"]}`), 1, []string{denyList}},
	}
}

func (l largeLayout) entities() []string {
	all := l.extra
	for i := range l.services {
		all = append(all, fmt.Sprintf(`services s%d {"protocol":"http","host":"backend%[1]d","port":80}`, i))
	}
	for i := range 10000 {
		all = append(all, fmt.Sprintf(`routes r%d {"protocols":["http"],"strip_path":false,%s,"service":{"id":"s%d"}}`, i, l.route(i), i%l.services))
		if plugin := l.plugin(i); plugin != "" {
			all = append(all, fmt.Sprintf(`plugins p%d {%s,"route":{"id":"r%[1]d"}}`, i, plugin))
		}
	}
	return all
}

// measure runs a benchmark, and also reports its CPU time, which depends little on the disk and on other processes.
func measure(b *testing.B, name string, op func(b *testing.B)) {
	b.Helper()
	cpuTime := func() int64 {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			b.Fatal(err)
		}
		return usage.Utime.Nano() + usage.Stime.Nano()
	}
	b.Run(name, func(b *testing.B) {
		start := cpuTime()
		for b.Loop() {
			op(b)
		}
		b.ReportMetric(float64(cpuTime()-start)/float64(b.N), "cpu-ns/op")
	})
}

func liveHeap() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// BenchmarkLargeConfiguration measures the checks of a status, and of the writes of single entities.
func BenchmarkLargeConfiguration(b *testing.B) {
	for _, layout := range largeLayouts() {
		b.Run(layout.name, func(b *testing.B) {
			c := newChecker(b)
			entities := layout.entities()
			put(b, c, entities...)
			if found := list(b, c).Problems; len(found) > 0 {
				b.Fatalf("got %v, want no problem", found[0])
			}

			edits := 0
			edited := func(e string) string { // the store ignores a write that changes nothing
				edits++
				return strings.Replace(e, "{", fmt.Sprintf(`{"updated_at":%d,`, edits), 1)
			}

			measure(b, "status", func(b *testing.B) { list(b, c) })
			for _, e := range entities {
				key, _, _ := strings.Cut(e, " {")
				if slices.Contains([]string{"services s0", "routes r5000", "routes rest", "plugins p5000", "plugins deny"}, key) {
					measure(b, "write "+key, func(b *testing.B) { put(b, c, edited(e)) })
				}
			}
			measure(b, "status after a write", func(b *testing.B) {
				put(b, c, edited(entities[len(entities)-1]))
				list(b, c)
			})
			measure(b, "preview", func(b *testing.B) { drafted(b, c, []string{routeTo("new", "s0", `"paths":["/new"]`)}) })
			measure(b, "first status", func(b *testing.B) { list(b, New(c.o)) })
			b.Run("memory", func(b *testing.B) {
				before := liveHeap()
				fresh := New(c.o)
				list(b, fresh)
				b.ReportMetric((liveHeap()-before)/1e6, "MB")
				runtime.KeepAlive(fresh)
			})
		})
	}
}

// BenchmarkBypassOfAllRoutes measures the write of a route that takes the paths of 10,000 others, and the status after it.
func BenchmarkBypassOfAllRoutes(b *testing.B) {
	for _, hosts := range []int{1, 10} {
		c := newChecker(b)
		put(b, c, largeLayout{route: numbered(`"paths":["/api/#/x"]`), plugin: onEverySecond(`"name":"key-auth"`), services: 1}.entities()...)
		list(b, c)

		edits := 0
		write := func(b *testing.B) {
			edits++
			put(b, c, routeTo(fmt.Sprint("site", edits%hosts), "s0", fmt.Sprintf(`"paths":["/"],"hosts":["h%d.test"]`, edits)))
		}
		for range hosts {
			write(b)
		}
		measure(b, fmt.Sprint("write one of ", hosts), write)
		measure(b, fmt.Sprint("status with ", hosts), func(b *testing.B) { list(b, c) })
	}
}
