package usageapi

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

func TestPeriodsAreWholeOrRefused(t *testing.T) {
	t.Parallel()
	today := usage.DayOf(time.Date(2027, 1, 5, 0, 0, 0, 0, time.UTC).Unix())
	full := usage.Retention{Days: 100, Months: 13}.Horizon(today)
	short := usage.Retention{Days: 35, Months: 1}.Horizon(today)
	upgraded := full.Later(usage.ReleasedHorizon(today))

	for _, test := range []struct {
		kept        usage.Horizon
		query, want string
	}{
		{full, "", "2026-12-02 2027-01-05"},
		{full, "month=2026-12", "2026-12-01 2026-12-31"},
		{full, "month=2027-01", "2027-01-01 2027-01-31"},
		{full, "month=2025-12", "2025-12-01 2025-12-31"},
		{full, "month=2025-11", "month: 2025-11 is no longer kept"},
		{full, "month=2027-02", "month: 2027-02 has not begun"},
		{full, "month=2026-13", "month: expected"},
		{full, "month=", "month: expected"},
		{full, "month=2026-12&to=2026-12-05", "month: cannot be used"},
		{full, "from=2026-09-28", "2026-09-28 2027-01-05"},
		{full, "from=2026-09-27", "from: 2026-09-27 is no longer kept"},
		{short, "from=2026-12-01", "from: 2026-12-01 is no longer kept"},
		{short, "month=2026-12", "2026-12-01 2026-12-31"},
		{short, "month=2026-11", "month: 2026-11 is no longer kept"},
		{upgraded, "month=2026-12", "month: 2026-12 is no longer kept"},
	} {
		query, _ := url.ParseQuery(test.query)
		q, err := parseQuery(query, today, test.kept)
		got := fmt.Sprint(q.From, " ", q.To)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("parseQuery(%q) with %v = %q, want %q", test.query, test.kept, got, test.want)
		}
	}
}
