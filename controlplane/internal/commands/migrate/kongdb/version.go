package kongdb

import (
	"context"
	"fmt"
	"regexp"
	"strconv"

	"github.com/jackc/pgx/v5"
)

// version is the Kong version that added the newest migration. Kong may be newer, since some versions add none.
type version struct{ major, minor int }

var oldestVersion = version{2, 8}

func (v version) String() string { return fmt.Sprintf("%d.%d", v.major, v.minor) }

func (v version) before(other version) bool {
	return v.major < other.major || (v.major == other.major && v.minor < other.minor)
}

// migrationTarget matches the major, minor and patch version in a name such as 028_3120_to_3130.
var migrationTarget = regexp.MustCompile(`_to_(\d)(\d{1,2})\d$`)

// readVersion returns Kong's version, and why its tables cannot be read, if so.
func (s *snapshot) readVersion(ctx context.Context) (v version, refusal string, err error) {
	var executed []string
	var isUnfinished bool

	// A plugin's unfinished migration leaves old fields in its configs, which are read like those of an older Kong.
	if meta := s.tables["schema_meta"]; meta != nil {
		rows, _ := s.tx.Query(ctx,
			"SELECT array_remove(executed || last_executed, NULL), coalesce(cardinality(pending), 0) > 0 FROM "+meta.sql+" WHERE subsystem = 'core'")
		_, err = pgx.ForEachRow(rows, []any{&executed, &isUnfinished}, func() error {
			v = newestVersion(executed)
			return nil
		})
	}

	switch {
	case err != nil:
		return v, "", fmt.Errorf("read table schema_meta: %w", err)
	case isUnfinished:
		refusal = `Kong has unfinished migrations (core); with Kong's image, run "kong migrations finish"`
	case v == version{}:
		refusal = `Kong's tables are incomplete, or older than Kong 1.1; with the image of Kong 2.8 or later, run "kong migrations up" and "kong migrations finish"`
	case v.before(oldestVersion):
		refusal = fmt.Sprintf("the tables are those of Kong %s; upgrade Kong to %s or later, "+
			`or copy from its Admin API with "sluice migrate --from http://HOST:8001", and then run "sluice migrate --mark-copied"`, v, oldestVersion)
	}
	return v, refusal, nil
}

func newestVersion(migrations []string) (newest version) {
	for _, name := range migrations {
		digits := migrationTarget.FindStringSubmatch(name)
		if digits == nil {
			continue
		}
		var v version
		v.major, _ = strconv.Atoi(digits[1])
		v.minor, _ = strconv.Atoi(digits[2])
		if newest.before(v) {
			newest = v
		}
	}
	return newest
}
