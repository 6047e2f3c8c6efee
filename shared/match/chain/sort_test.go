package chain

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
)

func TestSortByOrdering(t *testing.T) {
	before := func(names ...string) *entity.Ordering {
		return &entity.Ordering{Before: map[string][]string{"access": names}}
	}
	after := func(names ...string) *entity.Ordering {
		return &entity.Ordering{After: map[string][]string{"access": names}}
	}

	for _, test := range []struct {
		name   string
		of     map[string]*entity.Ordering
		want   string
		circle string
	}{
		{"priorities", nil, "auth acl limit log", ""},
		{"before", map[string]*entity.Ordering{"limit": before("auth")}, "limit auth acl log", ""},
		{"after", map[string]*entity.Ordering{"auth": after("limit")}, "limit auth acl log", ""},
		{"after an earlier one", map[string]*entity.Ordering{"acl": after("auth")}, "auth acl limit log", ""},
		{"two", map[string]*entity.Ordering{"limit": before("auth"), "log": before("limit")}, "log limit auth acl", ""},
		{"both", map[string]*entity.Ordering{"log": {
			Before: map[string][]string{"access": {"acl"}},
			After:  map[string][]string{"access": {"auth"}},
		}}, "auth log acl limit", ""},
		{"before all", map[string]*entity.Ordering{"log": before("*")}, "log auth acl limit", ""},
		{"before all but one", map[string]*entity.Ordering{"log": before("*"), "limit": before("log")}, "limit log auth acl", ""},
		{"unknown", map[string]*entity.Ordering{"log": before("none")}, "auth acl limit log", ""},
		{"another phase", map[string]*entity.Ordering{"log": {Before: map[string][]string{"log": {"auth"}}}}, "auth acl limit log", ""},
		{"circle", map[string]*entity.Ordering{"auth": before("acl"), "acl": before("auth")}, "", "acl auth acl"},
		{"itself", map[string]*entity.Ordering{"auth": before("auth")}, "", "auth auth"},
		{"long circle", map[string]*entity.Ordering{"auth": after("log"), "log": after("acl"), "acl": after("auth")}, "", "acl log auth acl"},
	} {
		t.Run(test.name, func(t *testing.T) {
			names := []string{"auth", "acl", "limit", "log"}
			order, circle := sortByOrdering(names, func(i int) *entity.Ordering { return test.of[names[i]] })
			var got []string
			for _, i := range order {
				got = append(got, names[i])
			}
			if strings.Join(got, " ") != test.want || strings.Join(circle, " ") != test.circle {
				t.Errorf("got %q, circle %q, want %q, %q", got, circle, test.want, test.circle)
			}
		})
	}
}
