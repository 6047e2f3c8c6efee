package usageapi

import (
	"encoding/csv"
	"io"
	"regexp"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

const (
	contentTypeCSV = "text/csv; charset=utf-8"
	// incompleteCSV ends an export that failed. Its open quote makes the file invalid, for the clients that do not
	// see the aborted connection, such as those behind an HTTP/1.0 proxy.
	incompleteCSV = "\"ERROR: this export is incomplete; see the control plane's log\n"
)

// streamCSV writes the rows, whose names it looks up a page at a time.
func (a *api) streamCSV(c *rest.Call, w io.Writer, rows []usage.Row) error {
	if err := writeCSVHeader(w); err != nil {
		return err
	}
	for page := range slices.Chunk(rows, rest.MaxPageSize) {
		named, err := a.nameRows(c, page)
		if err != nil {
			a.o.Logger.Warn("failed to export usage", "error", err)
			_, _ = io.WriteString(w, incompleteCSV)
			return err
		}
		if err := writeCSVRows(w, named); err != nil {
			return err
		}
	}
	return nil
}

func writeCSVHeader(w io.Writer) error {
	return csv.NewWriter(w).WriteAll([][]string{append([]string{"id", "username", "custom_id", "requests"}, usage.Classes[:]...)})
}

func writeCSVRows(w io.Writer, rows []namedRow) error {
	var records [][]string
	for _, row := range rows {
		record := []string{
			idOf(row.consumer),
			textCell(row.consumer["username"]),
			textCell(row.consumer["custom_id"]),
			strconv.FormatInt(row.requests.Total(), 10),
		}
		for _, n := range row.requests {
			record = append(record, strconv.FormatInt(n, 10))
		}
		records = append(records, record)
	}
	return csv.NewWriter(w).WriteAll(records)
}

// formulaStart matches where a spreadsheet could see a formula: at the start of a cell, or after what
// separates cells or rows in another locale.
var formulaStart = regexp.MustCompile(`(^|[;\t\r\n])([\p{Z}"]*[-+=@＝＋－＠])`)

// textCell prevents CSV injection with an apostrophe.
func textCell(value any) string {
	text, _ := value.(string)
	return formulaStart.ReplaceAllString(text, "$1'$2")
}
