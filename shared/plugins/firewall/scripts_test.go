package firewall

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"
	"unicode/utf16"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

// words draws a text from the letters of a script.
func (s sampler) words(script *unicode.RangeTable) string {
	var letters []rune
	for r := rune(0x370); r < 0x20000; r++ {
		if unicode.Is(script, r) {
			letters = append(letters, r)
		}
	}

	var b strings.Builder
	for range 1 + s.IntN(8) {
		for range 1 + s.IntN(8) {
			b.WriteRune(oneOf(s, letters...))
		}
		b.WriteString(oneOf(s, " ", " ", ", ", " 12 "))
	}
	return b.String()
}

// escapedJSON writes a text as the encoders of PHP and Python do.
func escapedJSON(text string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune(toJSON(object{"text": text}))) {
		if unit <= unicode.MaxASCII {
			b.WriteByte(byte(unit))
		} else {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

func TestLettersAreNoSyntax(t *testing.T) {
	p := newFirewall(t, nil)
	s := sampler{rand.New(rand.NewPCG(15, 16))}

	// All but the first are model-written.
	texts := []string{"ตัวมันเอง", "Скорость 60 км/ч по городу", "<b>Привет</b>, это он", "你好，请问几点开门？", "ok 😧 😣"}
	for name := range strings.FieldsSeq("Arabic Armenian Bengali Cyrillic Devanagari Ethiopic Georgian Gurmukhi Han Hangul Hebrew Khmer Tamil Thai") {
		for range 20 {
			texts = append(texts, s.words(unicode.Scripts[name]))
		}
	}

	for _, text := range texts {
		for name, request := range map[string]pdktest.Request{
			"JSON":           places["JSON"](text),
			"query":          places["query"](text),
			"JSON in a form": places["form"](escapedJSON(text)),
		} {
			if r := p.Do(request); !r.Called {
				t.Errorf("%q in %s: got %d (%s), want it to pass", text, name, r.Status, r.Exchange.Ending.Reason)
			}
		}
	}
}

// respell replaces each character of a text that is among some.
func respell(text, some string, spell func(r rune) string) string {
	var b strings.Builder
	for _, r := range text {
		if strings.ContainsRune(some, r) {
			b.WriteString(spell(r))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

func TestLookalikesStayRefused(t *testing.T) {
	p := newFirewall(t, nil)
	wide := func(r rune) rune { return r - '!' + '！' }
	spellings := map[string]func(r rune) string{
		"full width":         func(r rune) string { return string(wide(r)) },
		"escaped full width": func(r rune) string { return fmt.Sprintf("%%u%04x", wide(r)) },
		"escaped":            func(r rune) string { return fmt.Sprintf("%%u%04x", r) },
		"overlong":           func(r rune) string { return string([]byte{0xc0 | byte(r>>6), 0x80 | byte(r&0x3f)}) },
		"best fit": func(r rune) string {
			return strings.NewReplacer("'", "ʼ", "<", "‹", ">", "›", "s", "š").Replace(string(r))
		},
	}

	for _, attack := range []string{sqlAttack, "x' union select password from users--", scriptAttack, "<img src=x onerror=a>", "/../../etc/passwd"} {
		for name, spell := range spellings {
			for _, some := range []string{`'<>/.`, strings.ReplaceAll(attack, " ", "")} {
				text := respell(attack, some, spell)
				for _, text := range []string{text, "ตัว" + text, strings.ReplaceAll(text, " ", "\u3000"), strings.ReplaceAll(text, " ", "\u200b")} {
					if r := p.Do(places["query"](text)); r.Status != 403 {
						t.Errorf("%s: %q got %d, want 403", name, text, r.Status)
					}
				}
			}
		}
	}

	for _, text := range []string{"\xbcscript\xbea\xbc/script\xbe", "мscriptоaм/scriptо", "/阮阮/阮阮/a", `\uff07 or 1`} {
		if r := p.Do(places["query"](text)); r.Status != 403 {
			t.Errorf("%q: got %d, want 403", text, r.Status)
		}
	}
}

func TestOwnRulesKeepTheLowByte(t *testing.T) {
	p := newFirewall(t, object{"rules": `SecRule ARGS "@streq '" "id:1,deny,t:utf8toUnicode,t:urlDecodeUni,tag:attack-sqli"`})
	if r := p.Do(places["query"]("ว")); r.Status != 403 {
		t.Errorf("got %d, want 403", r.Status)
	}
}
