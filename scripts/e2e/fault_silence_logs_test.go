package e2e

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// logKind is a plugin that sends the path of each request to a receiver.
func logKind(listen func(*logReceiver) string, plugin, config string, timeouts ...string) func(*silenceRow) silenceProbe {
	return func(r *silenceRow) silenceProbe {
		receiver := &logReceiver{t: r.t}
		r.startPlanes("--tracing_instrumentations", "request")
		r.addPlugin(plugin, config, listen(receiver), timeouts...)
		return r.logProbe(receiver)
	}
}

func (r *silenceRow) syslog() silenceProbe {
	receiver := &logReceiver{t: r.t}
	r.startPlanes("--proxy_access_log", "syslog:server="+viaSilentName(receiver.listenUDP()))
	r.proxyTo(newEcho(r.t, "up").URL)
	return r.logProbe(receiver)
}

func (r *silenceRow) logProbe(receiver *logReceiver) silenceProbe {
	return func(token string) error {
		if err := r.get(token); err != nil {
			return err
		}
		return receiver.check(token)
	}
}

// logEntries returns the number of log entries with a result. A row has only one log plugin.
func (r *silenceRow) logEntries(result string) int {
	return int(metricValue(r.t, r.node, "sluice_dataplane_log_entries_total", "result", result))
}

// logOutageRule checks that every entry of a TCP sink arrives once, although an outage ends its connection and fails
// a dial. No request follows the outage. Each entry contains marker once.
func logOutageRule(listen func(*logReceiver) string, plugin, config, marker string, timeouts ...string) func(*silenceRow) {
	return func(r *silenceRow) {
		receiver := &logReceiver{t: r.t}
		r.startPlanes()
		r.addPlugin(plugin, config, listen(receiver), timeouts...)

		requests := 0
		send := func() {
			requests++
			if err := r.get(""); err != nil {
				r.t.Fatal(err)
			}
		}
		allArrived := func() error {
			if got := receiver.count(marker); got != requests {
				return fmt.Errorf("%d entries arrived, want %d", got, requests)
			}
			return nil
		}
		send()
		r.await("the first entry", allArrived)
		time.Sleep(silencePace) // the peer may delay its acknowledgment

		r.host.dropAddress()
		r.await("a dial to fail", func() error {
			send()
			if !strings.Contains(r.node.proc.Output(), "failed to send entries") {
				return errors.New("the node has logged no failure")
			}
			return nil
		})

		r.host.restoreAddress()
		took := r.await("every entry", allArrived)
		r.t.Logf("%s: all %d entries arrived %v after the outage", r.t.Name(), requests, took)
		if lost := r.logEntries("lost"); lost != 0 {
			r.t.Errorf("%v entries count as lost, want 0", lost)
		}
	}
}

func (r *silenceRow) checkLogDependency() {
	probe := logKind((*logReceiver).listenTCP, "tcp-log", hostAndPort, "timeout")(r)
	reports := func(want float64) error {
		if err := r.get(""); err != nil {
			return err
		}
		families, err := r.node.status.metrics()
		if err != nil {
			return err
		}
		up, found := seriesValue(families["sluice_dependency_up"], "kind", "log")
		if !found || up != want {
			return fmt.Errorf("sluice_dependency_up = %v (found: %v), want %v", up, found, want)
		}
		return nil
	}
	r.await("the first entry", func() error { return probe("token-before") })
	r.host.dropAddress()
	took := r.await("the dependency to be down", func() error { return reports(0) })
	r.t.Logf("%s: down after %v", r.t.Name(), took)
	r.host.resolveTo(r.host.spareIP)
	r.await("the dependency to be up", func() error { return reports(1) })
}
