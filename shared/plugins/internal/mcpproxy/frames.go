package mcpproxy

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"iter"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	eventStreamType = "text/event-stream"
	byteOrderMark   = "\uFEFF"
	// frameCopies covers a frame's buffer, which doubles, its message, and an edited copy of both.
	frameCopies = 6
)

var errMessageTooLarge = errors.New("an MCP message is larger than 16 MiB")

// frameScanner splits a response into frames: the events of a stream, or else the whole body. It keeps every byte.
type frameScanner struct {
	*bufio.Scanner
	x      *pdk.Exchange
	events bool
	limit  int
	// partial is set if the current frame was cut at the limit.
	partial bool
	// searched is how many buffered bytes are known not to end an event. largest is the most that were buffered.
	searched, largest int
}

func newFrameScanner(x *pdk.Exchange, body io.Reader, contentType string, limit int) *frameScanner {
	s := &frameScanner{Scanner: bufio.NewScanner(body), x: x, events: mediaType(contentType) == eventStreamType, limit: limit}
	s.Buffer(nil, limit)
	s.Split(s.split)
	return s
}

func (s *frameScanner) split(data []byte, atEOF bool) (advance int, frame []byte, _ error) {
	if err := s.x.Reserve(frameCopies * int64(len(data)-s.largest)); err != nil {
		return 0, nil, err
	}
	s.largest = max(s.largest, len(data))
	end := 0
	if s.events {
		end = eventEnd(data, s.searched)
	}
	s.partial = end == 0 && len(data) >= s.limit
	if s.partial || (end == 0 && atEOF) {
		end = len(data)
	}
	if end == 0 {
		s.searched = len(data)
		return 0, nil, nil
	}
	s.searched = 0
	return end, data[:end], nil
}

// eventEnd returns the offset after the first blank line, or 0. A line ends with CRLF, LF or CR.
func eventEnd(data []byte, from int) int {
	for i := from; i < len(data); i++ {
		if !isLineEnd(rune(data[i])) {
			continue
		}
		startsLine := i == 0 || data[i-1] == '\n' || data[i-1] == data[i]
		if !startsLine {
			continue
		}
		if bytes.HasPrefix(data[i:], []byte("\r\n")) {
			return i + 2
		}
		return i + 1
	}
	return 0
}

func isLineEnd(c rune) bool { return c == '\r' || c == '\n' }

func (s *frameScanner) text() []byte { return bytes.TrimPrefix(s.Bytes(), []byte(byteOrderMark)) }

func (s *frameScanner) lines() iter.Seq[[]byte] { return bytes.FieldsFuncSeq(s.text(), isLineEnd) }

// message returns the JSON in the current frame. It is valid until the next Scan.
func (s *frameScanner) message() (message []byte) {
	if !s.events {
		return s.text()
	}
	for line := range s.lines() {
		if data, ok := bytes.CutPrefix(line, []byte("data:")); ok {
			message = append(message, data...)
		}
	}
	return bytes.TrimSpace(message)
}

// field returns the values of a field of the current event, one per line.
func (s *frameScanner) field(name string) (text []byte) {
	for line := range s.lines() {
		key, value, _ := bytes.Cut(line, []byte(":"))
		if string(key) == name {
			text = append(text, bytes.TrimPrefix(value, []byte(" "))...)
			text = append(text, '\n')
		}
	}
	return bytes.TrimSuffix(text, []byte("\n"))
}

// withMessage returns the current frame with another message. An event keeps its other fields.
func (s *frameScanner) withMessage(message []byte) (frame []byte) {
	if !s.events {
		return message
	}
	for line := range s.lines() {
		if !bytes.HasPrefix(line, []byte("data:")) {
			frame = append(frame, line...)
			frame = append(frame, '\n')
		}
	}
	frame = append(frame, "data: "...)
	frame = append(frame, message...)
	return append(frame, "\n\n"...)
}

func isResponse(message gjson.Result) bool {
	return message.Get("result").Exists() || message.Get("error.code").Exists()
}
