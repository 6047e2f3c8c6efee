package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
)

// loadConfig replaces the configuration, streaming the document as it is generated.
func (p *planes) loadConfig(ctx context.Context, write func(w io.Writer, routes int)) error {
	r, w := io.Pipe()
	go func() {
		buffered := bufio.NewWriter(w)
		write(buffered, p.routes)
		w.CloseWithError(buffered.Flush())
	}()
	_, _, err := p.sendRequest(ctx, "POST", "http://"+p.admin+"/config", r, 201)
	return errors.Join(err, r.Close())
}

// respond is a plugin that responds to requests itself, so that no upstream is needed.
const respond = `{"name":"request-termination","config":{"status_code":200,"message":"bench"}}`

// writeRoutes generates a configuration with routesPerService routes for each service.
func writeRoutes(w io.Writer, routes int) {
	_, _ = io.WriteString(w, `{"_format_version":"3.0","plugins":[`+respond+`],"services":`)
	writeArray(w, (routes+routesPerService-1)/routesPerService, func(s int) {
		_, _ = fmt.Fprintf(w, `{"name":"s%d","host":"127.0.0.1","port":9,"routes":`, s)
		writeArray(w, min(routesPerService, routes-s*routesPerService), func(i int) {
			_, _ = fmt.Fprintf(w, `{"name":"r%d-%d","paths":["/s%d/r%d"]}`, s, i, s, i)
		})
		_, _ = io.WriteString(w, "}")
	})
	_, _ = io.WriteString(w, "}")
}

// writeArray writes a JSON array of n elements.
func writeArray(w io.Writer, n int, element func(i int)) {
	_, _ = io.WriteString(w, "[")
	for i := range n {
		if i > 0 {
			_, _ = io.WriteString(w, ",")
		}
		element(i)
	}
	_, _ = io.WriteString(w, "]")
}
