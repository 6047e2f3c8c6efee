package payload

import (
	"bytes"
	"fmt"
	"mime"
	"strings"
)

func (p *Payload) parseMultipart(body string) error {
	delimiter := "--" + p.boundary
	if !strings.HasPrefix(body, delimiter) {
		_, after, ok := strings.Cut(body, "\r\n"+delimiter)
		if !ok {
			return fmt.Errorf("%w: multipart body without its boundary", ErrMalformed)
		}
		body = after
	} else {
		body = body[len(delimiter):]
	}

	for {
		if strings.HasPrefix(body, "--") {
			p.epilogue = strings.TrimPrefix(body[2:], "\r\n")
			return nil
		}

		start, ok := strings.CutPrefix(strings.TrimLeft(body, " \t"), "\r\n")
		if !ok {
			return fmt.Errorf("%w: unexpected data after a multipart boundary", ErrMalformed)
		}
		raw, after, ok := strings.Cut(start, "\r\n"+delimiter)
		if !ok {
			return fmt.Errorf("%w: multipart body ends within a part", ErrMalformed)
		}
		if len(p.items) == MaxArguments {
			return fmt.Errorf("%w: %w", ErrMalformed, ErrTooManyArguments)
		}

		header, value, ok := strings.Cut(raw, "\r\n\r\n")
		if !ok {
			if value, ok = strings.CutPrefix(raw, "\r\n"); !ok {
				return fmt.Errorf("%w: multipart part without an empty line", ErrMalformed)
			}
			header = ""
		}

		p.items = append(p.items, argument{name: partName(header), value: value, isString: true, raw: raw})
		body = after
	}
}

// partName returns the name in a part's Content-Disposition.
func partName(header string) string {
	for line := range strings.SplitSeq(header, "\r\n") {
		name, value, _ := strings.Cut(line, ":")
		if !strings.EqualFold(strings.TrimSpace(name), "Content-Disposition") {
			continue
		}
		if _, parameters, err := mime.ParseMediaType(value); err == nil {
			return parameters["name"]
		}
	}
	return ""
}

var partNameEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\r", "", "\n", "")

func (p *Payload) encodeMultipart() []byte {
	var b bytes.Buffer
	b.Grow(p.encodedSize(len(p.boundary)+64) + len(p.boundary) + len(p.epilogue) + 8)
	for i := range p.items {
		it := &p.items[i]
		b.WriteString("--" + p.boundary + "\r\n")
		if it.raw != "" {
			b.WriteString(it.raw)
		} else {
			b.WriteString(`Content-Disposition: form-data; name="` + partNameEscaper.Replace(it.name) + "\"\r\n\r\n" + it.value)
		}
		b.WriteString("\r\n")
	}
	b.WriteString("--" + p.boundary + "--\r\n" + p.epilogue)
	return b.Bytes()
}

// renamePart returns the raw form of an argument under its new name, or "" if it must be re-encoded. A
// multipart part keeps its other headers.
func renamePart(kind Kind, raw, from, to string) string {
	switch kind {
	case JSON:
		return raw
	case Multipart:
		header, value, _ := strings.Cut(raw, "\r\n\r\n")
		old := `name="` + partNameEscaper.Replace(from) + `"`
		if strings.Count(header, old) >= 1 {
			offset := strings.Index(header, old)
			// Skip matches inside filename="...".
			for offset > 0 && (header[offset-1]|0x20 >= 'a' && header[offset-1]|0x20 <= 'z') {
				next := strings.Index(header[offset+1:], old)
				if next < 0 {
					return ""
				}
				offset += 1 + next
			}
			return header[:offset] + `name="` + partNameEscaper.Replace(to) + `"` + header[offset+len(old):] + "\r\n\r\n" + value
		}
	}

	return ""
}
