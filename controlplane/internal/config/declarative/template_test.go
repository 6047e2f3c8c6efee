package declarative_test

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
)

const keyDocument = "_format_version: '3.0'\nconsumers:\n- username: u\n  keyauth_credentials:\n  - key: "

func TestRender(t *testing.T) {
	for name, value := range map[string]string{
		"DECK_KEY":    "k",
		"DECK_EMPTY":  "",
		"DECK_PORT":   "080",
		"DECK_ON":     "T",
		"DECK_PEM":    "a\nb",
		"DECK_NESTED": `${{ env "HOME" }}`,
	} {
		t.Setenv(name, value)
	}

	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(`é: ${{ env "DECK_KEY" }}`)
	for text, want := range map[string]string{
		`a: "${{ env "DECK_KEY" }}-${{env "DECK_EMPTY"}}"`:                                                       `a: "k-"`,
		`${{ env "DECK_PORT" | toInt }} ${{ env "DECK_ON" | toBool }} ${{ toFloat "1.50" }}`:                     "80 true 1.5",
		"a: |\n  ${{ env \"DECK_PEM\" | indent 2 }}":                                                             "a: |\n  a\n  b",
		"  # ${{ env \"DECK_UNSET\" }} ${{\r\na: ${{ env `DECK_KEY` }}":                                          "  # ${{ env \"DECK_UNSET\" }} ${{\r\na: k",
		"#${{ x }}\ra: $${{ env\n \"DECK_KEY\" }}":                                                               "#${{ x }}\ra: $k",
		`${{if eq (env "DECK_KEY") "k"}}a${{else}}b${{end}} ${{- or (env "DECK_EMPTY") "default" }}`:             "adefault",
		`${{price}} {{name}} ${{ "${{" }} ${{ env "DECK_NESTED" }}`:                                              `${{price}} {{name}} ${{ ${{ env "HOME" }}`,
		`${{ $k := env "DECK_KEY" }}${{ with $k }}${{ $k = printf "%s-%d" . 1 }}${{ end }}${{ $k }}${{/* c */}}`: "k-1",
		`${{ if and false (env "DECK_UNSET") }}a${{ else if ne 1 2 | not }}b${{ else }}c${{ end }}`:              "c",
		"no: template": "no: template",
		utf16:          "é: k",
	} {
		for _, in := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
			r, err := declarative.Render(in)
			if err != nil {
				t.Fatalf("%q: %v", text, err)
			}
			if got, _ := io.ReadAll(r); string(got) != want {
				t.Errorf("%q: got %q, want %q", text, got, want)
			}
		}
	}

	for action, want := range map[string]string{
		`${{ env "DECK_UNSET" }}`: "DECK_UNSET is not set", `${{ env "HOME" }}`: "must start with DECK_", `${{ env "DECK_KEY" | toInt }}`: "toInt",
		`${{ secrets.KEY }}`: `"secrets" not defined`, `${{DECK_KEY}}`: "not defined", `${{ env "DECK_KEY" `: "unclosed", `${{ .Values.key }}`: "Values",
		`${{ range 2 }}${{ end }}`: "unsupported", `${{ env }}`: "argument", `${{ indent "a" }}`: "indent", `${{ eq 1 "1" }}`: "same type",
	} {
		_, err := declarative.RenderBytes([]byte(keyDocument + action))
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "line 5") {
			t.Errorf("%s: got %v, want %q on line 5", action, err, want)
		}
	}
}

func TestTemplatesAreBounded(t *testing.T) {
	const megabyte = `${{ $a := printf "%1000000s" "\n" }}`
	var variables strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&variables, "${{ $v%d := 1 }}", i)
	}

	for name, text := range map[string]string{
		"nested printf": "${{ " + strings.Repeat(`printf "%[1]s%[1]s%[1]s%[1]s" (`, 20) + `"a"` + strings.Repeat(")", 20) + " }}",
		"width":         `${{ printf "` + strings.Repeat("%9999999[1]d", 200) + `" 1 }}`,
		"precision":     `${{ printf "` + strings.Repeat("%.9999999[1]f", 200) + `" 1.5 }}`,
		"star":          `${{ printf "` + strings.Repeat("%[1]*[1]d", 2000) + `" -1000000 }}`,
		"escapes":       `${{ "\\"` + strings.Repeat(` | printf "%q"`, 40) + " }}",
		"print":         megabyte + "${{ print" + strings.Repeat(" $a", 2000) + " }}",
		"doubling":      `${{ $a := "a" }}` + strings.Repeat("${{ $a = print $a $a }}", 40),
		"indent":        `${{ "\n"` + strings.Repeat(` | printf "%[1]s%[1]s"`, 21) + " | indent 1000 }}",
		"output":        megabyte + strings.Repeat("${{ $a }}", 2000),
		"comparisons":   megabyte + "${{ eq" + strings.Repeat(" $a", 2000) + " }}",
		"scopes":        variables.String() + strings.Repeat("${{ if 1 }}", 3000) + strings.Repeat("${{ end }}", 3000),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := declarative.RenderBytes([]byte(text))
		runtime.ReadMemStats(&after)
		if err == nil || !strings.Contains(err.Error(), "the limit is 64 MiB") {
			t.Errorf("%s: got %v, want an error that names the limit", name, err)
		}
		if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; allocated > 400 {
			t.Errorf("%s: allocated %d MiB, want up to 400", name, allocated)
		}
	}

	t.Setenv("DECK_PEM", strings.Repeat(strings.Repeat("a", 64)+"\n", 30))
	if _, err := declarative.RenderBytes([]byte(strings.Repeat(`- ${{ env "DECK_PEM" | indent 8 }} ${{ printf "%s-%05d" "a" 1 }}`+"\n", 10_000))); err != nil {
		t.Errorf("10,000 certificates: %v", err)
	}
}

func TestTemplatesAndSecondDocumentsAreRefused(t *testing.T) {
	w := newFixture(t)
	check := func() {
		for text, want := range map[string]string{
			keyDocument + `${{ env "DECK_KEY" }}`:                                        `line 5: the Admin API does not expand the template ${{ env "DECK_KEY" }}`,
			keyDocument + `"${{ env "DECK_KEY" }}"`:                                      `template ${{ env "DECK_KEY" }}`,
			keyDocument + `a${{ secrets.KEY }}`:                                          "template ${{ secrets.KEY }}",
			`{"_format_version":"3.0","consumers":[{"username":"${{env \"DECK_U\"}}"}]}`: "DECK_U",
			`{"config":"_format_version: ${{ env \"DECK_V\" }}"}`:                        "DECK_V",
			keyDocument + "k\n---\nservices: []\n":                                       "line 7: found a second YAML document",
			keyDocument + "k\r\n...\r\n---\r\n--- {services: []}\r\n":                    "line 8: found a second YAML document",
			"{\"_format_version\":\"3.0\"}\n---\n{}":                                     "line 3: found a second YAML document",

			keyDocument + "k\n# ${{ env \"DECK_KEY\" }}\n---\n# nothing\n...\n": "",
			keyDocument + "${{price}}":                                     "",
			keyDocument + "|\n      ---\n      a\n":                        "",
			`{"config":"# ${{ env \"DECK_V\" }}\n_format_version: '3.0'"}`: "",
		} {
			_, err := w.load(text)
			if (err == nil) != (want == "") || err != nil && !strings.Contains(strings.ReplaceAll(err.Error(), `\"`, `"`), want) {
				t.Errorf("%q: got %v, want %q", text, err, want)
			}
		}
	}
	check()
	declarative.ForceSplit(t)
	check()
}

func TestTextThatLooksLikeATemplateSurvivesAnExport(t *testing.T) {
	w := newFixture(t)
	document := declarative.EscapeTemplates([]byte(`{"_format_version":"3.0","consumers":[{"username":"\\${{ env }}"}]}`))
	for range 2 {
		if _, err := w.load(string(document)); err != nil {
			t.Fatal(err)
		}
		exported, err := w.Export(t.Context(), "")
		if err != nil || !strings.Contains(exported, `"\\\u0024{{ env }}"`) {
			t.Fatalf("exported %s, %v", exported, err)
		}
		document = []byte(exported)
	}
}

// FuzzRender checks that a document is either unchanged or treated as a template, never garbled.
func FuzzRender(f *testing.F) {
	for _, seed := range []string{
		"a: ${{b}}", "# ${{ c }}\r${{d}}", "$${{${{e}}", "${{", "${{a\n#${{", `${{ with $a := or 0 "b" }}${{ . | indent 1 }}${{ end }}`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		out, err := declarative.RenderBytes([]byte(text))
		if !strings.Contains(strings.ReplaceAll(text, "\x00", ""), "${{") && (err != nil || string(out) != text) {
			t.Errorf("%q became %q, %v", text, out, err)
		}
	})
}
