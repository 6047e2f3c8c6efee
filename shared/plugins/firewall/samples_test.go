package firewall

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/url"
	"regexp/syntax"
	"strings"
	"unicode"

	"github.com/corazawaf/coraza/v3/types/variables"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

// sampler draws inputs that match a rule, or nearly do.
type sampler struct{ *rand.Rand }

func oneOf[T any](s sampler, list ...T) T { return list[s.IntN(len(list))] }

// texts returns a function that draws what an operator looks for.
func (s sampler) texts(operator string) func() string {
	name, argument, _ := strings.Cut(operator, " ")
	words := []string{sqlAttack, scriptAttack, "a\x00b", "é"}

	switch name {
	case "@rx":
		if re, err := syntax.Parse(argument, syntax.Perl); err == nil {
			return func() string { return s.match(re) }
		}
	case "@pm":
		words = strings.Fields(argument)
	case "@pmFromFile":
		words = strings.Split(mustRead(coreFolder+"/"+argument), "\n")
	}
	return func() string { return oneOf(s, words...) }
}

// match draws a text from a pattern, without regard to its assertions.
func (s sampler) match(re *syntax.Regexp) (text string) {
	repeats := 0
	switch re.Op {
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase != 0 {
			return oneOf(s, strings.ToLower(string(re.Rune)), strings.ToLower(string(re.Rune)), string(re.Rune))
		}
		return s.spell(re.Rune...)
	case syntax.OpCharClass:
		pair := re.Rune[s.IntN(len(re.Rune)/2)*2:]
		return s.spell(pair[0] + s.Int32N(min(pair[1]-pair[0], 100)+1))
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return oneOf(s, "a", " ", "1", "é")
	case syntax.OpAlternate:
		return s.match(oneOf(s, re.Sub...))
	case syntax.OpConcat, syntax.OpCapture:
		repeats = 1
	case syntax.OpQuest, syntax.OpStar:
		repeats = s.IntN(4) / 3
	case syntax.OpPlus:
		repeats = 1 + s.IntN(2)
	case syntax.OpRepeat:
		repeats = re.Min
	default:
	}

	var b strings.Builder
	for range repeats {
		for _, part := range re.Sub {
			b.WriteString(s.match(part))
		}
	}
	return b.String()
}

// spell writes the characters of Latin-1 as bytes or in UTF-8, since patterns mean either.
func (s sampler) spell(characters ...rune) string {
	asBytes := s.IntN(2) == 0
	var text []byte
	for _, r := range characters {
		if asBytes && r <= unicode.MaxLatin1 {
			text = append(text, byte(r))
		} else {
			text = append(text, string(r)...)
		}
	}
	return string(text)
}

// mutate leaves half of the texts as they are. It changes the others in ways that transformations and Coraza's rewrites undo.
func (s sampler) mutate(text string) string {
	at := s.IntN(len(text) + 1)
	switch s.IntN(16) {
	case 0:
		return text[:at] + oneOf(s, "\x00", "\v", "\n", "\xa0", "\xff", "世", "/**/", `\`, "^", `"`, "  ") + text[at:]
	case 1:
		return text[:at] + text[min(at+1, len(text)):]
	case 2:
		return strings.NewReplacer(" ", "\v", "k", "\u212a", "s", "\u017f").Replace(text)
	case 3:
		return oneOf(s, strings.ToUpper(text), url.QueryEscape(text), base64.StdEncoding.EncodeToString([]byte(text)))
	case 4, 5:
		if at < len(text) {
			return text[:at] + fmt.Sprintf(oneOf(s, "%%%02x", "%%u%04x", "&#%d;", `\x%02x`, `\u%04x`, `\%x `), text[at]) + text[at+1:]
		}
	case 6:
		return "café\n" + text + " b"
	case 7:
		return text + strings.Repeat(" a", oneOf(s, 1, 20*longValues))
	}
	return text
}

// request puts a text where a target finds it.
func (s sampler) request(t target, text string) pdktest.Request {
	switch t.variable {
	case variables.ArgsNames:
		return oneOf(s, get("/?"+query(text, "1")), post(formType, query(text, "1")), post(jsonType, toJSON(object{text: 1})))
	case variables.RequestHeaders:
		name := t.header
		if name == "" {
			name = "X-Note"
		}
		at := s.IntN(len(text) + 1)
		return oneOf(s, get("/", name, text), get("/", name, text[:at], strings.ToLower(name), text[at:]))
	case variables.RequestHeadersNames:
		return get("/", text, "1")
	case variables.RequestCookies:
		return get("/", "Cookie", "note="+strings.ReplaceAll(text, ";", "%3B"))
	case variables.RequestCookiesNames:
		return get("/", "Cookie", strings.ReplaceAll(text, ";", "%3B")+"=1")
	case variables.XML:
		escaped := strings.NewReplacer("&", "&amp;", "<", "&lt;", `"`, "&quot;").Replace(text)
		return post("text/xml", oneOf(s, "<a>"+escaped+"</a>", `<a b="`+escaped+`"/>`))
	case variables.RequestBody:
		return post(formType, text)
	case variables.Files, variables.FilesNames, variables.MultipartPartHeaders:
		return uploadAs(text, "", "")
	case variables.RequestFilename, variables.RequestBasename, variables.RequestURI, variables.RequestURIRaw, variables.RequestLine:
		return get("/" + strings.ReplaceAll(url.PathEscape(text), "%2F", "/"))
	default:
		return places[oneOf(s, "query", "form", "nested JSON", "upload", "text", "GraphQL")](text)
	}
}
