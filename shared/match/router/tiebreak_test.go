package router_test

import (
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

func TestTieBreakInEveryFlavor(t *testing.T) {
	const longer, shorter = `http.path ^= "/a/b"`, `http.path ^= "/a"`
	for _, flavor := range flavors {
		table := mustUpdate(t, router.New(flavor), []*entity.Route{
			{ID: "7", Expression: longer, Priority: 1<<46 - 1, Fallback: true},
			{ID: "6", Paths: []string{"/a/b"}, TieBreak: "b"},
			{ID: "5", Paths: []string{"/a/b"}, TieBreak: "a"},
			{ID: "4", Expression: longer, TieBreak: "2024/c"},
			{ID: "3", Expression: shorter, TieBreak: "2024/b"},
			{ID: "2", Expression: shorter, TieBreak: "2024/a"},
			{ID: "1", Expression: shorter, TieBreak: "2025/a", Priority: 1},
		})
		var order, reasons []string
		for _, c := range table.Explain(requestFor("/a/b")) {
			order, reasons = append(order, c.Route().ID), append(reasons, c.LossReason)
		}
		if !slices.Equal(order, []string{"1", "2", "3", "4", "5", "6", "7"}) ||
			reasons[5] != "expression routes before traditional routes: no, the other has yes" {
			t.Errorf("%s: got order %v, reasons %q", flavor, order, reasons)
		}
		table, _, _ = table.Update(nil, []string{"1"})
		if got := table.Explain(requestFor("/a/b"))[1].LossReason; got != `smaller tie_break first: "2024/b", the other has "2024/a"` {
			t.Errorf("%s: got reason %q", flavor, got)
		}
	}
}
