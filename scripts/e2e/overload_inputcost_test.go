package e2e

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
)

// numberedBody returns a function that builds a request body: start, then n copies of item, then end.
// In each copy, $ is replaced by the copy's index.
func numberedBody(start, item string, n int, end string) func() string {
	return func() string {
		var items strings.Builder
		for i := range n {
			items.WriteString(strings.ReplaceAll(item, "$", strconv.Itoa(i)))
		}
		return start + strings.TrimSuffix(items.String(), ",") + end
	}
}

func gzippedRepeatedCharacter(character string) func() string {
	return func() string {
		var out strings.Builder
		w, chunk := gzip.NewWriter(&out), []byte(strings.Repeat(character, 1<<20))
		for range 570 {
			_, _ = w.Write(chunk)
		}
		_ = w.Close()
		return out.String()
	}
}

// BenchmarkInputCost sends one request to a fresh control plane and reports the CPU time and
// peak RSS of that process, its start included. Run it with -benchtime=1x.
func BenchmarkInputCost(b *testing.B) {
	const (
		json = `{"_format_version":"3.0",`
		yaml = "_format_version: '3.0'\n"
	)

	type input struct {
		name, path string
		body       func() string
		status     int
	}
	inputs := []input{
		{"refused/40000-empty-services", "/config", numberedBody(json+`"services":[`, "{},", 40_000, "]}"), 400},
		{"refused/3M-empty-services", "/config", numberedBody(json+`"services":[`, "{},", 3e6, "]}"), 400},
		{"refused/regex", "/schemas/routes/validate", numberedBody(`{"paths":["~/`, "a{1000}", 3000, `"]}`), 400},
		{"refused/3M-tags", "/services", numberedBody(`{"tags":[`, "{},", 3e6, "]}"), 400},
		{"refused/3M-tags-json", "/config", numberedBody(json+`"services":[{"tags":[`, "{},", 3e6, "]}]}"), 400},
		{"refused/3M-tags-yaml", "/config", numberedBody(yaml+"services:\n- tags:\n", "  - {}\n", 3e6, ""), 400},
		{"refused/gzipped-spaces", "/config", gzippedRepeatedCharacter(" "), 413},
		{"million-routes", "/config", numberedBody(json+`"services":[{"host":"a","routes":[`, `{"name":"r$","paths":["/r$"]},`, 1e6, "]}]}"), 201},
	}

	for _, n := range []int{10_000, 100_000} {
		size := "/" + strconv.Itoa(n)
		inputs = append(inputs,
			input{"linear/identical-services" + size, "/config", numberedBody(json+`"services":[`, `{"host":"a"},`, n, "]}"), 201},
			input{
				"linear/yaml-routes" + size, "/config",
				numberedBody(yaml+"_ignore: &t [a]\nroutes:\n", "- name: r$\n  paths: [/r$]\n  tags: *t\n", n, ""), 201,
			},
			input{"linear/tags" + size, "/services", numberedBody(`{"host":"a","tags":[`, `"t$",`, n, "]}"), 201},
		)
	}

	for _, in := range inputs {
		b.Run(in.name, func(b *testing.B) {
			c, body := newCluster(b, 0), in.body()
			request, _ := http.NewRequestWithContext(b.Context(), http.MethodPost, c.base+in.path, strings.NewReader(body))
			request.Header.Set("Content-Type", "application/json")
			if strings.HasPrefix(body, "\x1f\x8b") {
				request.Header.Set("Content-Encoding", "gzip")
			}

			response, err := httpClient.Transport.RoundTrip(request)
			if err != nil {
				b.Fatal(err)
			}
			defer func() { _ = response.Body.Close() }()
			if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != in.status {
				b.Errorf("got %d and %v, want %d", response.StatusCode, err, in.status)
			}
			reportProcessCost(b, c.control.proc.PID())
		})
	}
}

func reportProcessCost(b *testing.B, pid int) {
	b.Helper()
	field := func(file, after string, index int) float64 {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
		if err != nil {
			b.Skip("needs /proc:", err)
		}
		_, rest, _ := strings.Cut(string(text), after)
		n, _ := strconv.ParseFloat(strings.Fields(rest)[index], 64)
		return n
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric((field("stat", ") ", 11)+field("stat", ") ", 12))/100, "CPU-s") // utime and stime
	b.ReportMetric(field("status", "VmHWM:", 0)/1024, "peak-MiB")
}
