package declarative

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestReadFiles(t *testing.T) {
	t.Setenv("DECK_TEXT", "one\ntwo\nthree")
	const first = "_format_version: 3.0\n_info: {select_tags: [a]}\nservices:\n- name: a\n"
	const templated = "_comment: |\n  ${{ env \"DECK_TEXT\" | indent 2 }}\n"

	for _, test := range []struct{ second, message, want string }{
		{second: `{"_format_version":"3.0","services":[{"name":"b"}]}`, want: `"services":[{"name":"a"},{"name":"b"}]`},
		{second: "services:\n" + strings.Repeat("- name: "+strings.Repeat("b", 1<<15)+"\n  routes:\n  - name: r\n", 40), want: `b","routes":[{"name":"r"}]}]`},
		{templated + "services:\n- name: b\n  port: x\n", `services[2] "b": port: wrong`, `b.yml:5: services[1] "b": port: wrong`},
		{"routes:\n- name: r\n  service: x\n", `routes[1] "r": invalid reference 'service: x'`, "b.yml:3: "},
		{"\nrutes: []\n", "rutes: unknown field", "b.yml:2: "},
		{second: templated + "a: b: c\n", want: "b.yml:3:"},
		{second: "\na: ${{ env \"DECK_UNSET\" }}\n", want: "b.yml:2:"},
		{second: "_info:\n  select_tags: [b]\n", want: "b.yml:2: _info.select_tags differs"},
		{second: "_transform: false\n", want: "b.yml:1: _transform differs"},
		{second: "", want: "b.yml: expected an object"},
	} {
		dir := t.TempDir()
		tree := fstest.MapFS{"a.yaml": {Data: []byte(first)}, "sub/b.yml": {Data: []byte(test.second)}, ".git/c.yaml": {}, "docs/README.md": {}}
		if err := os.CopyFS(dir, tree); err != nil {
			t.Fatal(err)
		}

		var got string
		switch files, err := ReadFiles(t.Context(), []string{dir, dir + "/a.yaml"}); {
		case err != nil:
			got = err.Error()
		case test.message != "":
			got = files.Locate(test.message)
		default:
			got = string(files.JSON)
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("with %.80q: got %.200s, want %s", test.second, got, test.want)
		}
	}
}
