package alerts

import (
	"context"
	"encoding/json"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/problems"
)

const (
	// maxProblems bounds the problems in a message's data.
	maxProblems = 500
	// maxCauses bounds the services for which a message asks the data planes, and causeTimeout the wait for them.
	maxCauses    = 10
	causeTimeout = 5 * time.Second

	statusBegan = "began"
	statusEnded = "ended"
)

// kindsWithPage are the entities that have a page at KIND/ID in the web UI.
var kindsWithPage = []string{"services", "routes", "upstreams", "certificates"}

// message is the body of a post.
type message struct {
	Text string `json:"text"`
	// Parse and UnfurlLinks ask Slack to add no links and no previews. Mattermost ignores them.
	Parse        string `json:"parse"`
	UnfurlLinks  bool   `json:"unfurl_links"`
	ControlPlane string `json:"control_plane"`
	Test         bool   `json:"test,omitempty"`
	// Began and Ended count all changes, also those that Problems omits. Began includes those that got worse or better.
	Began    int     `json:"began"`
	Ended    int     `json:"ended"`
	Problems []entry `json:"problems"`

	// events counts all changes by their kind.
	events map[event]int
}

// entry is a problem in a message. One that has ended has no message and no fix.
type entry struct {
	problems.Problem
	Status string `json:"status"`
	// Change is "worse" or "better" for a fault whose beginning was posted before.
	Change string `json:"change,omitempty"`
	// Cause is why a failing service's latest request failed.
	Cause    string `json:"cause,omitempty"`
	Link     string `json:"link,omitempty"`
	Flapping bool   `json:"flapping,omitempty"`

	event   event
	subject string
}

func (n *Notifier) newMessage() *message {
	return &message{Parse: "none", ControlPlane: n.o.Hostname, Problems: []entry{}, events: map[event]int{}}
}

func (n *Notifier) testMessage() *message {
	m := n.newMessage()
	m.Test = true
	m.Text = m.heading() + "this is a test. Faults of the gateway will be posted here."
	if n.ui != "" {
		m.Text += " " + linkTo(n.ui)
	}
	return m
}

func (n *Notifier) compose(ctx context.Context, changes []change) *message {
	m := n.newMessage()
	for _, c := range changes {
		m.events[c.event]++
		if c.fault != nil {
			m.Began++
		} else {
			m.Ended++
		}
		if len(m.Problems) < maxProblems {
			m.Problems = append(m.Problems, n.entryOf(c))
		}
	}

	n.addCauses(ctx, m.Problems, changes)
	m.Text = m.render(maxTextBytes)
	return m
}

func (n *Notifier) entryOf(c change) entry {
	r := c.record
	e := entry{Status: statusBegan, Link: n.pageOf(r), Flapping: r.Flapping, event: c.event, subject: r.Subject}
	if c.fault == nil {
		e.Status = statusEnded
		e.Problem = r.fault(c.key).Problem
		return e
	}

	e.Problem = c.fault.Problem
	if c.event != began {
		e.Change = string(c.event)
	}
	return e
}

// shortened returns the body for a receiver that refuses long texts or unknown members.
func (m *message) shortened() map[string]string {
	if m.Test {
		return map[string]string{"text": m.Text}
	}
	return map[string]string{"text": m.render(shortTextBytes)}
}

// addCauses completes the first failing services. Each entry belongs to the change at its index.
func (n *Notifier) addCauses(ctx context.Context, entries []entry, changes []change) {
	ctx, cancel := context.WithTimeout(ctx, causeTimeout)
	defer cancel()

	var lookups sync.WaitGroup
	defer lookups.Wait()
	asked := 0
	for i := range entries {
		if f := changes[i].fault; f != nil && f.HasFailedRequests() && asked < maxCauses {
			asked++
			lookups.Go(func() { entries[i].Cause = n.latestFailure(ctx, f.Entity.ID) })
		}
	}
}

// latestFailure returns the reason that "sluice requests" shows for a service's latest 5xx response, or "".
func (n *Notifier) latestFailure(ctx context.Context, service string) (reason string) {
	query := map[string]any{"service": service, "statuses": [][2]int{{500, 599}}, "limit": 1}
	var newest int64
	for _, reply := range n.o.Broadcast(ctx, "node", "requests", query) {
		if reply.Err != nil {
			continue
		}

		var result struct {
			Data []struct {
				StartedAt int64 `json:"started_at"`
				Reason    string
			}
		}
		if err := json.Unmarshal(reply.Result, &result); err != nil || len(result.Data) == 0 {
			continue
		}

		if latest := result.Data[0]; latest.StartedAt > newest {
			newest = latest.StartedAt
			reason = latest.Reason
		}
	}

	return reason
}

// uiURL returns the web UI's first page at the first of the origins, or "" if there is none.
func uiURL(origins []string, prefix string) string {
	for _, text := range origins {
		if u, err := url.Parse(text); err == nil && u.Host != "" {
			page := url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimSuffix(path.Join("/", prefix), "/") + "/"}
			return page.String()
		}
	}
	return ""
}

// pageOf returns the entity's page in the web UI, or else the overview, which lists the problems.
func (n *Notifier) pageOf(r record) string {
	switch {
	case n.ui == "":
		return ""
	case r.Workspace == "":
		return n.ui + "default/overview"
	case slices.Contains(kindsWithPage, r.Kind):
		return n.ui + url.QueryEscape(r.Workspace) + "/" + r.Kind + "/" + url.QueryEscape(r.ID)
	}
	return n.ui + url.QueryEscape(r.Workspace) + "/overview"
}
