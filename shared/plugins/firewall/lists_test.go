package firewall

import (
	"strings"
	"testing"
)

func TestAllowedMethodsInEachForm(t *testing.T) {
	for _, actions := range []string{
		`setvar:'tx.allowed_methods=|GET| |PURGE|'`,
		`setvar:'tx.allowed_methods=GET PURGE',setvar:'tx.allowed_http_versions=HTTP/1.0 HTTP/1.1'`,
		`setvar:'TX.ALLOWED_METHODS=GET,PURGE'`,
		`setvar:'tx.mine=PURGE',setvar:'tx.allowed_methods=|GET| %{tx.mine}'`,
	} {
		own := `SecAction "id:1,phase:1,pass,nolog,` + actions + `"`
		stock := "Include @crs-setup.conf.example\n" + own + "\nInclude @owasp_crs/REQUEST-9[014][19]-*.conf"

		for _, config := range []object{{"rules": own}, ownRules(stock)} {
			p := newFirewall(t, config)
			for method, want := range map[string]int{"GET": 200, "PURGE": 200, "PUT": 403, "URGE": 403, "GET|": 403, "GET|PURGE": 403} {
				if r := p.Do(send(method, "/", "", "")); r.Status != want {
					t.Errorf("%s with %v: got %d (%s), want %d", method, config, r.Status, r.Exchange.Ending.Reason, want)
				}
			}
		}
	}
}

func TestFormerListsStillMatch(t *testing.T) {
	for operator, text := range map[string]string{
		"@pmFromFile scanners-user-agents.data": "sqlmap/1.7",
		"@pmf windows-powershell-commands.data": "Invoke-Expression a",
		"!@pmf scanners-user-agents.data":       "sqlmap/1.7",
	} {
		p := newFirewall(t, ownRules(`SecRule ARGS:a "`+operator+`" "id:1,phase:1,deny"`))
		isNegated := strings.HasPrefix(operator, "!")
		for value, passes := range map[string]bool{text: isNegated, "hello": !isNegated} {
			if r := p.Do(get("/?" + query("a", value))); r.Called != passes {
				t.Errorf("%s on %q: got %d (%v), want it to pass: %t", operator, value, r.Status, r.Err, passes)
			}
		}
	}
}
