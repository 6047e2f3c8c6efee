package ops

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strconv"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// callPage is a page of a route's callers, or of a consumer's routes.
type callPage struct {
	Data []struct {
		Consumer *entity.Consumer
		Route    *struct{ ID, Name string }
		LastCall int64 `json:"last_call_at"`
		Calls    int64
	}
	Offset string
	Since  int64 `json:"recorded_since"`
	Full   bool
}

// ListCallers prints a page of the consumers that a route has served.
func (u Usage) ListCallers(ctx context.Context, route string, query url.Values) error {
	return u.listCalls(ctx, "/routes/"+url.PathEscape(route)+"/callers?"+query.Encode(), "Callers", "CONSUMER", "--offset")
}

// ListRoutes prints a page of the routes that have served a consumer.
func (u Usage) ListRoutes(ctx context.Context, consumer string, query url.Values) error {
	return u.listCalls(ctx, "/consumers/"+url.PathEscape(consumer)+"/routes?"+query.Encode(), "Routes", "ROUTE", "--routes --offset")
}

// appendRoutes ends a consumer's usage with its routes. It only warns if it cannot, as for a role that may read only the usage.
func (u Usage) appendRoutes(ctx context.Context, consumer string) error {
	if _, err := fmt.Fprintln(u.Out); err != nil {
		return err
	}
	if err := u.ListRoutes(ctx, consumer, nil); err != nil {
		_, _ = fmt.Fprintln(u.Warnings, "warning: the consumer's routes are not shown:", err)
	}
	return nil
}

// listCalls prints a callPage. label heads the names, and flags select the next page.
func (u Usage) listCalls(ctx context.Context, path, title, label, flags string) error {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()

	var page callPage
	return u.print(ctx, u.Client.InWorkspace(path), &page, func() error {
		if page.Full {
			_, _ = fmt.Fprintln(u.Warnings, "warning: the record of callers has reached its limit, so some may be missing")
		}

		t := newTable(u.Out, page.heading(title))
		if len(page.Data) > 0 {
			t.addRow("", label, "LAST CALL", "CALLS")
		}
		for _, row := range page.Data {
			name := "(no consumer)"
			if row.Route != nil {
				name = cmp.Or(row.Route.Name, row.Route.ID)
			} else if row.Consumer != nil {
				name = cmp.Or(row.Consumer.Username, row.Consumer.CustomID, row.Consumer.ID)
			}
			t.addRow("", name, formatTime(row.LastCall), strconv.FormatInt(row.Calls, 10))
		}

		err := t.flush()
		if err == nil && page.Offset != "" {
			_, err = fmt.Fprintf(u.Out, "%s %s lists more.\n", flags, page.Offset)
		}
		return err
	})
}

func (p *callPage) heading(title string) string {
	if len(p.Data) == 0 {
		title += ": none"
	}
	if p.Since == 0 {
		return title + " (no call has been recorded yet)"
	}
	return fmt.Sprintf("%s (recorded since %s)", title, formatTime(p.Since))
}
