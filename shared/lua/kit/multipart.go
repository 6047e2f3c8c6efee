package kit

import (
	"bytes"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/textproto"
	"slices"
	"strings"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/lua"
)

// maxParts bounds the parts of a multipart body.
const maxParts = 1000

// multipart pushes the parts of a body by name.
func (c call) multipart(b []byte, contentType string) (n int, problem string) {
	const wrong = "unable to decode multipart body"
	_, parameters, err := mime.ParseMediaType(contentType)
	if err != nil || parameters["boundary"] == "" {
		return 0, wrong
	}
	t := c.CreateTable(0, 0)
	reader := multipart.NewReader(bytes.NewReader(b), parameters["boundary"])
	c.s.parts = map[string][]textproto.MIMEHeader{}
	for count := 0; ; count++ {
		part, err := reader.NextRawPart()
		if err == io.EOF { //nolint:errorlint // as documented
			break
		}
		if err != nil || count == maxParts {
			return 0, wrong
		}
		value, err := io.ReadAll(part)
		if err != nil {
			return 0, wrong
		}
		lua.RunOf(c.LState).Alloc(c.LState, len(value)+len(part.FormName())+160)
		put(c.LState, t, part.FormName(), glua.LString(value))
		c.s.parts[part.FormName()] = append(c.s.parts[part.FormName()], part.Header)
	}
	c.Push(t)
	return 1, ""
}

// encodeParts makes a multipart body of a table, sorted by name. An array gives one part for each
// element. Parts that were decoded earlier keep their headers, such as the file name.
func (c call) encodeParts(t *glua.LTable, boundary string) ([]byte, error) {
	var b bytes.Buffer
	w := multipart.NewWriter(&b)
	if err := w.SetBoundary(boundary); err != nil {
		return nil, err
	}
	var keys []glua.LValue
	t.ForEach(func(key, _ glua.LValue) { keys = append(keys, key) })
	slices.SortFunc(keys, func(a, b glua.LValue) int { return strings.Compare(a.String(), b.String()) })
	for _, key := range keys {
		values := []glua.LValue{t.RawGet(key)}
		if list, ok := values[0].(*glua.LTable); ok && list.Len() > 0 {
			values = values[:0]
			for i := range list.Len() {
				values = append(values, list.RawGetInt(i+1))
			}
		}
		for i, v := range values {
			if err := c.writePart(w, key.String(), i, v); err != nil {
				return nil, err
			}
		}
	}
	err := w.Close() // writes the final boundary
	return b.Bytes(), err
}

func (c call) writePart(w *multipart.Writer, name string, index int, v glua.LValue) error {
	value, ok := text(v)
	if !ok {
		return fmt.Errorf("invalid value %q: got %s, expected string, number or boolean", name, v.Type())
	}
	lua.RunOf(c.LState).Work(c.LState, len(value)/8)
	if index >= len(c.s.parts[name]) {
		return w.WriteField(name, value)
	}
	header := c.s.parts[name][index]
	header.Del("Content-Length")
	part, err := w.CreatePart(header)
	if err == nil {
		_, err = io.WriteString(part, value)
	}
	return err
}
