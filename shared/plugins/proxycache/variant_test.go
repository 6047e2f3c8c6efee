package proxycache_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

func TestVariantsDifferByEveryHeaderInVary(t *testing.T) {
	const response = "Vary: A, B|Vary: Cookie"
	play(t, build(t, ""), "/", pdktest.Start, []exchange{
		{request: "A: 1|B: 1|Cookie: ann", response: response, want: "200 Miss 0"},
		{request: "A: 1|B: 2|Cookie: ann", response: response, want: "200 Miss 1"},
		{request: "A: 1|B: 1|Cookie: bob", response: response, want: "200 Miss 2"},
		{request: "A: 1|B: 1|Cookie: ann", want: "200 Hit 0"},
	})
}

func TestReplacedResponseDoesNotReturn(t *testing.T) {
	const reload, long, short = "Cache-Control: max-age=0", "Cache-Control: max-age=600", "Cache-Control: max-age=5"
	for name, vary := range map[string]string{"same variant": "|Vary: A", "before the upstream sent Vary": ""} {
		t.Run(name, func(t *testing.T) {
			play(t, build(t, `{"strategy":"memory","cache_control":true}`), "/", pdktest.Start, []exchange{
				{response: long + vary, want: "200 Miss 0"},
				{at: 1, request: reload, response: short + "|Vary: A", want: "200 Refresh 1"},
				{at: 2, request: "A: 1", response: long + "|Vary: A", want: "200 Refresh 2"},
				{at: 10, response: long, want: "200 Refresh 3"},
			})
		})
	}
}
