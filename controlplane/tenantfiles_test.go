package controlplane

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func TestSetBodyLimitBindsTenants(t *testing.T) {
	t.Parallel()
	const setting = "nginx_admin_client_max_body_size"
	document := `{"_format_version":"3.0","consumers":[{"username":"a"}]}` + strings.Repeat(" ", 11<<20)

	for flag, tenantStatus := range map[string]int{"--log_level=notice": 200, "--" + setting + "=0": 200, "--" + setting + "=1m": 413} {
		b := openTestPlane(t, t.TempDir(), "--enforce_rbac=on", flag).browser()
		header := func(name, workspace string) []string {
			_, token, err := b.tokens.CreateToken(t.Context(), access.TokenRequest{Name: name, Role: access.Admin, Workspace: workspace})
			if err != nil {
				t.Fatal(err)
			}
			return []string{"Kong-Admin-Token", token}
		}

		operator := header("operator", "")
		b.send(201, `POST /workspaces {"name":"team"}`, operator...)
		tenant := header("tenant", "team")

		for _, request := range []string{"POST /team/config/sync?dry_run=1 ", "POST /team/config/sync "} {
			if r := b.send(0, request+document, operator...); r.Code != 200 {
				t.Errorf("%s: the operator's %s= %d %s, want 200", flag, request, r.Code, r.Body)
			}

			r := b.send(0, request+document, tenant...)
			if r.Code != tenantStatus || r.Code == 413 && !strings.Contains(r.Body.String(), setting) {
				t.Errorf("%s: the tenant's %s= %d %s, want %d", flag, request, r.Code, r.Body, tenantStatus)
			}
		}

		if tenantStatus == 413 {
			rollout := `POST /team/rollouts {"stages":[{"percent":50}],"config":` + document + `}`
			if r := b.send(0, rollout, tenant...); r.Code != 413 {
				t.Errorf("%s: the tenant's rollout = %d %s, want 413", flag, r.Code, r.Body)
			}
		}
	}
}
