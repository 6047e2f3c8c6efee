package firewall

import (
	"bytes"
	"errors"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

// The formats of bodies, as values of REQBODY_PROCESSOR. "" stands for any other.
const (
	formatJSON      = "JSON"
	formatXML       = "XML"
	formatForm      = "URLENCODED"
	formatMultipart = "MULTIPART"
)

var formatNames = map[string]string{formatXML: "XML", formatForm: "form data", formatMultipart: "multipart data"}

// sniffSize is how many bytes of a body can show that it is a file.
const sniffSize = 512

// mediaType returns the Content-Type without parameters, in lower case. Like lenient servers, it stops at a comma or a space.
func mediaType(q *pdk.Request) string {
	media := strings.TrimSpace(q.Header.Get("Content-Type"))
	if end := strings.IndexAny(media, ";, \t"); end >= 0 {
		media = media[:end]
	}
	return strings.ToLower(media)
}

// declaredFormat returns the format that a request's Content-Type names, or "".
func declaredFormat(q *pdk.Request) string {
	media := mediaType(q)
	switch {
	case q.Transcoded != nil:
		return formatJSON
	case isMessageStream(q):
		return ""
	case payload.IsJSON(media):
		return formatJSON
	case media == "application/xml", media == "text/xml", strings.HasSuffix(media, "+xml"):
		return formatXML
	case media == "application/x-www-form-urlencoded":
		return formatForm
	case strings.HasPrefix(media, "multipart/"):
		return formatMultipart
	}
	return ""
}

// isMessageStream reports whether the body is declared as gRPC, gRPC-Web or Connect messages. Their client may wait for a response.
func isMessageStream(q *pdk.Request) bool {
	media := mediaType(q)
	return strings.HasPrefix(media, "application/grpc") || strings.HasPrefix(media, "application/connect+")
}

// isFile reports whether a body without a declared format is neither declared as text, nor could be read as JSON.
func isFile(q *pdk.Request) bool {
	media := mediaType(q)
	isText := media == "" || strings.HasPrefix(media, "text/") || strings.HasPrefix(media, "application/graphql") || strings.HasSuffix(media, "yaml")
	if isText || q.Header.Has("Content-Encoding") {
		return false
	}

	start := trimStart(peek(q))
	return len(start) > 0 && !startsLikeJSON(start)
}

// fieldHeader matches the header by which a part has a name. Some servers read such parts as a form in any multipart type.
var fieldHeader = regexp.MustCompile(`(?i)content-disposition`)

// hasOnlyFiles reports whether a multipart body is no form: it has a type such as multipart/related, and its parts have no names.
func hasOnlyFiles(q *pdk.Request, body []byte) bool {
	return mediaType(q) != "multipart/form-data" && !fieldHeader.Match(body)
}

// latinDeclaration matches an XML declaration with an encoding that has one byte for each character, and begins with ASCII.
var latinDeclaration = regexp.MustCompile(`^<\?xml\s+version=["'][0-9.]+["']\s+encoding=["'](?i:iso-8859-[0-9]+|us-ascii|windows-125[0-8])["'][^<>]*\?>`)

// latinToUTF8 converts XML that has such a declaration, because Coraza reads only UTF-8. It reads all of those encodings as ISO 8859-1.
func latinToUTF8(document []byte) []byte {
	declaration := latinDeclaration.Find(document)
	if declaration == nil {
		return document
	}

	converted := make([]byte, 0, len(document))
	for _, b := range document[len(declaration):] {
		converted = utf8.AppendRune(converted, rune(b))
	}
	return converted
}

// trimStart removes a byte order mark, or the first bytes of one, and white space.
func trimStart(body []byte) []byte {
	for len(body) > 0 && strings.IndexByte("\xef\xbb\xbf \t\r\n", body[0]) >= 0 {
		body = body[1:]
	}
	return body
}

func startsLikeJSON(body []byte) bool {
	start := trimStart(body)
	return bytes.HasPrefix(start, []byte("{")) || bytes.HasPrefix(start, []byte("["))
}

// peek returns the first bytes of the body, which the upstream still gets.
func peek(q *pdk.Request) []byte {
	if q.Body == nil {
		return q.Buffered
	}

	start := make([]byte, sniffSize)
	n, err := q.Body.Read(start)
	q.Body = &peekedBody{WrappedBody: pdk.WrappedBody{Body: q.Body}, start: start[:n], err: err}
	return start[:n]
}

// peekedBody replays one Read of a body.
type peekedBody struct {
	pdk.WrappedBody

	start []byte
	err   error
}

// Ready reports whether Read would return without blocking.
func (b *peekedBody) Ready() bool { return len(b.start) > 0 || b.err != nil || b.WrappedBody.Ready() }

func (b *peekedBody) Read(p []byte) (int, error) {
	switch {
	case len(b.start) > 0:
		n := copy(p, b.start)
		b.start = b.start[n:]
		return n, nil
	case b.err != nil:
		return 0, b.err
	}
	return b.Body.Read(p)
}

var errNotMessages = errors.New("the body is declared as gRPC messages, but does not begin like one")

// beginsLikeMessage reports whether a byte can begin a stream of messages: it is a message's flags, or their first character in base64.
func beginsLikeMessage(first byte) bool { return first <= 0x03 || first == 'A' }

// skipMessages passes a stream without waiting for it. It checks the first byte as it goes by, so that a client cannot hide
// JSON from the rules by declaring it as gRPC.
func (in *inspection) skipMessages() {
	q := &in.x.Request
	in.x.Note("gRPC messages are not inspected")

	// Only a stream of unknown length can wait for the response.
	if q.ContentLength > 0 {
		if start := peek(q); len(start) > 0 && !beginsLikeMessage(start[0]) {
			in.reportGap(malformed("it is declared as gRPC messages, but does not begin like one"))
		}
		return
	}
	if !in.passive && !in.PassUninspected {
		q.Body = &messageBody{WrappedBody: pdk.WrappedBody{Body: q.Body}}
	}
}

// messageBody fails unless its first byte can begin a message.
type messageBody struct {
	pdk.WrappedBody

	hasBegun bool
	err      error
}

func (b *messageBody) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}

	n, err := b.Body.Read(p)
	if n > 0 && !b.hasBegun {
		b.hasBegun = true
		if !beginsLikeMessage(p[0]) {
			b.err = errNotMessages
			return 0, b.err
		}
	}
	return n, err
}
