package ops

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
)

// printJSON writes what a command tells to programs.
func printJSON(out io.Writer, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	_, err = fmt.Fprintf(out, "%s\n", b)
	return err
}

// table is what a command tells to people.
type table struct{ columns *tabwriter.Writer }

func newTable(out io.Writer, names ...string) table {
	t := table{tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)}
	t.row(names...)
	return t
}

// row adds a line. Names and comments come from others: what would break the table, or
// command the terminal, shows as a space.
func (t table) row(cells ...string) {
	for i, cell := range cells {
		cells[i] = strings.Map(func(r rune) rune {
			if !unicode.IsPrint(r) {
				return ' '
			}
			return r
		}, cell)
	}
	_, _ = fmt.Fprintln(t.columns, strings.Join(cells, "\t"))
}

// end writes the table; its error is the first that there was.
func (t table) end() error { return t.columns.Flush() }

// at shows seconds since 1970 in tables.
func at(seconds int64) string {
	if seconds == 0 {
		return "-"
	}
	return time.Unix(seconds, 0).UTC().Format(time.RFC3339)
}

func text(s *string) string {
	if s == nil || *s == "" {
		return "-"
	}
	return *s
}
