package kongdb

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// Expiring describes the rows that have a ttl. Their hashes are added up by the second of their expiry, so that a
// comparison can leave out those that have expired since.
type Expiring struct {
	// CopiedAt is that of the Record that this belongs to. Release 0.7.0 replaces only the Record.
	CopiedAt time.Time `json:"copied_at"`
	// After is the server's Unix time at the snapshot. Only the rows that expire later are included.
	After int64 `json:"after"`
	// Sums maps a table and a Unix time to the sum of the hashes.
	Sums map[string]map[int64]int64 `json:"sums"`
}

// hasTTL reports whether the table has a column with the time at which Kong may delete a row.
func (t *table) hasTTL() bool { return isTime(t.typeOf("ttl")) }

// expiry returns the SQL for the time at which the row r stops being of use, which is NULL if it never does.
func (t *table) expiry() string {
	if t.name == "oauth2_tokens" { // its ttl is the lifetime of a refresh token, even if it has none
		return "least(r.ttl, CASE WHEN r.refresh_token IS NULL AND r.expires_in > 0 THEN r.created_at + r.expires_in * interval '1 second' END)"
	}
	return "r.ttl"
}

func (s *snapshot) hashExpiring(ctx context.Context, kinds Kinds) (*Expiring, error) {
	e := &Expiring{Sums: map[string]map[int64]int64{}}
	// Unlike now(), clock_timestamp() is later than the snapshot, and therefore later than the expiry of any row that
	// Kong has already deleted.
	if err := s.tx.QueryRow(ctx, "SELECT floor(extract(epoch FROM clock_timestamp()))::bigint").Scan(&e.After); err != nil {
		return nil, err
	}

	for _, t := range s.tablesIn(configuration, kinds) {
		if !t.hasTTL() {
			continue
		}

		query := fmt.Sprintf(`SELECT floor(extract(epoch FROM %[1]s))::bigint, sum(hashtext(ROW(r.*)::text)) FROM %[2]s r
			WHERE r.ttl IS NOT NULL AND %[1]s >= to_timestamp(%[3]d) GROUP BY 1`, t.expiry(), t.sql, e.After+1)
		sums := map[int64]int64{}
		var second, sum int64
		rows, _ := s.tx.Query(ctx, query)

		_, err := pgx.ForEachRow(rows, []any{&second, &sum}, func() error {
			sums[second] = sum
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("read table %s: %w", t.name, err)
		}
		if len(sums) > 0 {
			e.Sums[t.name] = sums
		}
	}

	return e, nil
}

// unmatched returns the tables with rows that other lacks, or has in another state, although they had not expired.
func (e *Expiring) unmatched(other *Expiring) (tables []string) {
	for table, sums := range e.Sums {
		for second, sum := range sums {
			if second > other.After && other.Sums[table][second] != sum {
				tables = append(tables, table)
				break
			}
		}
	}
	return tables
}
