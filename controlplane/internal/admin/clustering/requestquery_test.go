package clustering

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/health"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

type consumerRecord struct {
	StartedAt int64             `json:"started_at"`
	Consumer  map[string]string `json:"consumer"`
}

// mixedFleet has nodes that know all filters, and others that ignore until.
type mixedFleet struct {
	health.Fleet

	// records has each node's requests, newest first.
	records [][]consumerRecord
	// timeless is how many of the first nodes ignore until.
	timeless int
	sent     int
}

func (f *mixedFleet) Nodes() []*nodelist.NodeInfo {
	return slices.Repeat([]*nodelist.NodeInfo{{}}, len(f.records))
}

func (f *mixedFleet) Broadcast(_ context.Context, _, _ string, arguments any) (replies []pdk.NodeReply) {
	for node, records := range f.records {
		q := arguments.(requestQuery)
		limit := q.Limit
		part := ""
		if q.ConsumerSearch != nil {
			limit = q.ConsumerSearch.Limit
			part = q.ConsumerSearch.Text
		}
		if node < f.timeless {
			q.Until = nil
		}
		if q.Until != nil {
			limit = q.Until.Limit
		}

		var data []consumerRecord
		for _, r := range records {
			inTime := r.StartedAt >= q.Since && q.Until.matches(r.StartedAt)
			if inTime && len(data) < limit && strings.Contains(strings.ToLower(r.Consumer["name"]), part) {
				data = append(data, r)
			}
		}
		f.sent += len(data)
		result, err := json.Marshal(map[string]any{"data": data})
		replies = append(replies, pdk.NodeReply{NodeID: strconv.Itoa(node), Result: result, Err: err})
	}
	return replies
}

func (f *mixedFleet) search(t *testing.T, part string, limit int) requestSearch {
	t.Helper()
	return f.query(t, url.Values{"consumer_contains": {part}, "limit": {strconv.Itoa(limit)}})
}

func (f *mixedFleet) query(t *testing.T, values url.Values) requestSearch {
	t.Helper()
	q, err := parseRequestQuery(values)
	if err != nil {
		t.Fatal(err)
	}
	return (&api{o: Options{Fleet: f}}).searchRequests(&rest.Call{Ctx: t.Context(), WorkspacePrefix: "default"}, q)
}

func TestConsumerSearchFindsTheNewestMatchesOfAnyFleet(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	names := []string{"", "Acme-EU", "big-acme", "bob", "ÄCME"}
	for range 30 {
		nodes := 1 + random.IntN(30)
		f := &mixedFleet{records: make([][]consumerRecord, nodes)}
		part := []string{"ACME", "cme", "äc", "nobody"}[random.IntN(4)]
		limit := []int{1, 10, 1000}[random.IntN(3)]

		var want []int64
		for start := int64(1500); start > 0; start-- {
			r := consumerRecord{StartedAt: start}
			name := names[random.IntN(len(names))]
			if name != "" {
				r.Consumer = map[string]string{"id": "1", "name": name}
			}
			node := random.IntN(nodes) * random.IntN(2) // the first node gets half of them
			f.records[node] = append(f.records[node], r)
			if len(want) < limit && strings.Contains(strings.ToUpper(name), strings.ToUpper(part)) {
				want = append(want, start)
			}
		}

		s := f.search(t, part, limit)
		var got []int64
		for _, r := range s.found {
			got = append(got, r.startedAt)
		}
		if !slices.Equal(got, want) || len(s.missing) > 0 {
			t.Errorf("%d of %q on %d nodes: found %d, want %d; missing %v", limit, part, nodes, len(got), len(want), s.missing)
		}
	}
}

func TestTimeRangeFindsTheNewestMatchesOfAnyFleet(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 40 {
		nodes := 1 + random.IntN(30)
		f := &mixedFleet{records: make([][]consumerRecord, nodes)}
		since := random.Int64N(700)
		until := since + random.Int64N(800)
		limit := []int{1, 10, 1000}[random.IntN(3)]
		query := url.Values{"since": {strconv.FormatInt(since, 10)}, "until": {strconv.FormatInt(until, 10)}, "limit": {strconv.Itoa(limit)}}
		if random.IntN(2) == 0 {
			query.Set("consumer_contains", "acme")
		}

		var want []int64
		for second := int64(1500); second > 0; second-- {
			name := []string{"acme", "bob"}[random.IntN(2)]
			node := random.IntN(nodes) * random.IntN(2)
			f.records[node] = append(f.records[node], consumerRecord{second * 1000, map[string]string{"id": "1", "name": name}})
			inTime := since <= second && second <= until
			if inTime && len(want) < limit && strings.Contains(name, query.Get("consumer_contains")) {
				want = append(want, second*1000)
			}
		}

		s := f.query(t, query)
		var got []int64
		for _, r := range s.found {
			got = append(got, r.startedAt)
		}
		if !slices.Equal(got, want) || len(s.missing) > 0 {
			t.Errorf("%v on %d nodes: found %d, want %d; missing %v", query, nodes, len(got), len(want), s.missing)
		}
	}
}

func TestUntilNamesANodeThatIgnoresIt(t *testing.T) {
	records := append(slices.Repeat([]consumerRecord{{StartedAt: 2000}}, 600), consumerRecord{StartedAt: 1000})
	f := &mixedFleet{records: slices.Repeat([][]consumerRecord{records}, 100), timeless: 1}

	s := f.query(t, url.Values{"until": {"1"}})
	want := []missingNode{{ID: "0", Reason: "invalid reply: a request started after until"}}
	if diff := cmp.Diff(want, s.missing); diff != "" || len(s.found) != 99 {
		t.Errorf("found %d requests, want 99; missing (-want +got):\n%s", len(s.found), diff)
	}
}

func TestInvalidTimeRangeIsRefused(t *testing.T) {
	for _, query := range []url.Values{{"since": {"noon"}}, {"until": {"1769860800000"}}, {"since": {"2"}, "until": {"1"}}} {
		if _, err := parseRequestQuery(query); err == nil {
			t.Errorf("parseRequestQuery(%v) = nil, want an error", query)
		}
	}
}

func TestConsumerSearchFindsANameThatNodesCut(t *testing.T) {
	name := "x" + strings.Repeat("é", 60)
	f := &mixedFleet{records: [][]consumerRecord{{{StartedAt: 1, Consumer: map[string]string{"name": name[:maxRecordedName]}}}}}
	if s := f.search(t, name, 1); len(s.found) != 1 {
		t.Errorf("found %d requests, want 1", len(s.found))
	}
}
