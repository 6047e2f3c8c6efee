package llm

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/protocol/eventstream"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxEvent bounds what is held of a stream, in bytes.
const maxEvent = 4 << 20

var errLongEvent = errors.New("an event of the stream is too long")

// event is one of a stream.
type event struct {
	name string
	data []byte
	// failed events tell that the stream can't go on.
	failed bool
}

// decode reads the data. What is no JSON is counted and left out.
func (e *event) decode(s *Stream) any {
	v, err := schema.DecodeJSON(e.data)
	if err != nil {
		s.Broken++
		return nil
	}
	return v
}

// events reads a stream of a content type, one event at a time; ok is false for types that
// are none. The data is valid until the next call.
func events(contentType string, r io.Reader) (next func() (event, error), ok bool) {
	media, _, _ := strings.Cut(contentType, ";")
	from := &bounded{from: r}
	buffer := bufio.NewReader(from)
	each := func(read func() (event, error)) func() (event, error) {
		return func() (event, error) {
			from.taken = 0
			return read()
		}
	}
	switch strings.ToLower(strings.TrimSpace(media)) {
	case "text/event-stream", "": // which old servers leave out
		return each(func() (event, error) { return serverSent(buffer) }), true
	case "application/vnd.amazon.eventstream":
		return each(messages(buffer)), true
	case "application/json", "application/stream+json", "application/x-ndjson":
		return each(values(buffer)), true
	}
	return nil, false
}

// bounded gives no more than an event may have until taken is set back. It does not read on
// after an error, which may be the end.
type bounded struct {
	from  io.Reader
	taken int
	err   error
}

func (b *bounded) Read(p []byte) (n int, err error) {
	switch {
	case b.err != nil:
		return 0, b.err
	case b.taken > maxEvent:
		return 0, errLongEvent
	}
	n, b.err = b.from.Read(p)
	b.taken += n
	return n, b.err
}

// serverSent reads an event as browsers do.
func serverSent(r *bufio.Reader) (event, error) {
	var e event
	some := false
	for {
		line, err := r.ReadBytes('\n')
		if err != nil && (!errors.Is(err, io.EOF) || len(line) == 0) {
			if some && errors.Is(err, io.EOF) {
				return e, nil // without the empty line behind it
			}
			return event{}, err
		}
		line = bytes.TrimRight(line, "\r\n")
		if len(line) == 0 {
			if some {
				return e, nil
			}
			e = event{}
			continue
		}
		field, value, _ := bytes.Cut(line, []byte{':'})
		value = bytes.TrimPrefix(value, []byte{' '})
		switch string(field) {
		case "event":
			e.name = string(value)
		case "data":
			if some {
				e.data = append(e.data, '\n')
			}
			e.data, some = append(e.data, value...), true
		}
	}
}

// values reads JSON values behind each other, or those of a list.
func values(r *bufio.Reader) func() (event, error) {
	d := json.NewDecoder(r)
	begun, inList := false, false
	return func() (event, error) {
		if !begun {
			for {
				b, err := r.Peek(1)
				if err != nil {
					return event{}, err
				}
				if begun = !bytes.ContainsAny(b, " \t\r\n"); begun {
					inList = b[0] == '['
					break
				}
				_, _ = r.Discard(1)
			}
			if inList {
				if _, err := d.Token(); err != nil {
					return event{}, fmt.Errorf("read JSON: %w", err)
				}
			}
		}
		if inList && !d.More() {
			if _, err := d.Token(); err != nil {
				return event{}, truncated(err)
			}
			inList = false
		}
		var data json.RawMessage
		if err := d.Decode(&data); err != nil {
			if errors.Is(err, io.EOF) && !inList {
				return event{}, io.EOF
			}
			return event{}, truncated(err)
		}
		return event{data: data}, nil
	}
}

// errTruncated means that the body ended within a JSON value.
var errTruncated = errors.New("the stream is truncated")

func truncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errTruncated
	}
	return fmt.Errorf("read JSON: %w", err)
}

// messages reads those of AWS's event streams.
func messages(r io.Reader) func() (event, error) {
	d := eventstream.NewDecoder()
	var payload []byte
	return func() (event, error) {
		m, err := d.Decode(r, payload[:0])
		if err != nil {
			if errors.Is(err, io.EOF) {
				return event{}, io.EOF
			}
			return event{}, fmt.Errorf("read event stream: %w", err)
		}
		payload = m.Payload
		e := event{data: m.Payload}
		for _, name := range []string{":event-type", ":exception-type", ":error-code"} {
			if v := m.Headers.Get(name); v != nil {
				e.name, e.failed = v.String(), name != ":event-type"
			}
		}
		return e, nil
	}
}
