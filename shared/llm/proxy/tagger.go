package proxy

import (
	"bufio"
	"bytes"
	"errors"
	"slices"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/sluice-gateway/sluice/shared/llm"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// tagsIDs reports whether the response to an attempt gets account tags.
func (r *request) tagsIDs(a *attempt) bool {
	return r.affinity.tagsResponse && a.RouteType == llm.Responses
}

// addTags returns a response or an event of the Responses API with account tags on its response IDs. An ID
// that the client sent gets the tag that it had. All other bytes stay as they are.
func (r *request) addTags(data []byte) []byte {
	tags := map[string]string{"id": r.Targets[r.current.lease.Index].account, "previous_response_id": r.affinity.tag}
	if r.operation == llm.OpManage {
		tags["id"] = r.affinity.tag
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(slices.Clip(data)), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	var out []byte
	copied := 0
	for d.PeekKind() == '{' { // the top level, and then an event's response
		_, _ = d.ReadToken()
		for d.PeekKind() == '"' {
			token, err := d.ReadToken()
			if err != nil {
				return data
			}
			name := token.String()
			if name == "response" {
				break
			}
			value, err := d.ReadValue()
			if err != nil {
				return data
			}
			if tags[name] != "" && value.Kind() == '"' {
				closingQuote := int(d.InputOffset()) - 1
				out = append(append(out, data[copied:closingQuote]...), tags[name]...)
				copied = closingQuote
			}
		}
	}
	return append(out, data[copied:]...)
}

// maxTaggedLine is the size of the longest line of a stream that gets tags, in bytes.
const maxTaggedLine = 4 << 20

// streamTagger applies addTags to server-sent events.
type streamTagger struct {
	request     *request
	x           *pdk.Exchange
	from        *bufio.Reader
	line        []byte // not yet returned
	err         error
	reservation pdk.Reservation
}

func (t *streamTagger) Read(p []byte) (int, error) {
	n := 0
	for n < len(p) && (n == 0 || t.hasLine()) {
		if len(t.line) == 0 {
			if t.err != nil {
				return n, t.err
			}
			t.line, t.err = t.readLine()
		}
		copied := copy(p[n:], t.line)
		t.line = t.line[copied:]
		n += copied
	}
	return n, nil
}

// hasLine reports whether another line can be read without waiting.
func (t *streamTagger) hasLine() bool {
	buffered, _ := t.from.Peek(t.from.Buffered())
	return bytes.IndexByte(buffered, '\n') >= 0
}

func (t *streamTagger) readLine() ([]byte, error) {
	var line []byte
	for len(line) < maxTaggedLine {
		part, readErr := t.from.ReadSlice('\n')
		line = append(line, part...)
		if err := t.reservation.Resize(t.x, 2*int64(cap(line))); err != nil {
			return nil, err
		}
		if errors.Is(readErr, bufio.ErrBufferFull) {
			continue
		}
		const field = "data:"
		if bytes.HasPrefix(line, []byte(field)) && bytes.Contains(line, []byte(`"response"`)) {
			line = append(line[:len(field)], t.request.addTags(line[len(field):])...)
		}
		return line, readErr
	}
	return line, nil
}
