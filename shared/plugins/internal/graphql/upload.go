package graphql

import (
	"bytes"
	"errors"
	"io"
	"mime/multipart"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	uploadType = "multipart/form-data"
	maxFiles   = 1000
)

var (
	errUpload = errors.New("expected an upload with the plain parts operations and map, and then files for variables")

	// disposition matches only what all parsers read alike.
	disposition = regexp.MustCompile(`^form-data; name=("[\w.-]+"|[\w.-]+)(; filename=(?:"[^"\\]+"|[\w.-]+)(?:; filename\*=(?i:utf-8)''[\w.%-]+)?)?$`)
	// uploadBoundary does the same for the Content-Type. Parsers disagree on escapes, for example.
	uploadBoundary = regexp.MustCompile(`^(?i:multipart/form-data(?:; *charset=utf-8)?; *boundary)=("[\w'()+./:?-]+"|[\w'+.-]+)(?i:; *charset=utf-8)?$`)
	// fileTarget matches a path in the map, and captures the name of its variable.
	fileTarget = regexp.MustCompile(`^(?:\d+\.)?variables\.(\w+)(?:\.\w+)*$`)

	textTypes = []string{"", JSONType, JSONType + "; charset=utf-8", "text/plain", "text/plain; charset=utf-8"}
)

// readUpload returns the operations of a GraphQL multipart request.
func readUpload(x *pdk.Exchange, body []byte) ([]any, error) {
	match := uploadBoundary.FindStringSubmatch(x.Request.Header.Get("Content-Type"))
	if match == nil {
		return nil, errors.New("expected a boundary without spaces or escapes")
	}

	boundary := strings.Trim(match[1], `"`)
	delimiter := []byte("--" + boundary)
	parts := multipart.NewReader(bytes.NewReader(body), boundary)

	operations, err := readJSONPart(x, parts, "operations")
	if err != nil {
		return nil, err
	}
	targets, err := readJSONPart(x, parts, "map")
	if err != nil {
		return nil, err
	}
	files, err := countFiles(parts)
	if err != nil {
		return nil, err
	}

	// Another parser must not find a part in a file, or after the end.
	endsThere := bytes.HasSuffix(bytes.TrimSpace(body), []byte(string(delimiter)+"--"))
	wantDelimiters := files + 3 // operations, map and the closing delimiter
	if !bytes.HasPrefix(body, delimiter) || !endsThere || bytes.Count(body, delimiter) != wantDelimiters {
		return nil, errUpload
	}

	batch, err := asBatch(operations)
	if err != nil {
		return nil, err
	}
	return batch, markFiles(batch, targets)
}

// partName returns "" if the name is ambiguous.
func partName(part *multipart.Part) (name string, isFile bool) {
	match := disposition.FindStringSubmatch(strings.Join(part.Header.Values("Content-Disposition"), ","))
	if match == nil {
		return "", false
	}
	return strings.Trim(match[1], `"`), match[2] != ""
}

func readJSONPart(x *pdk.Exchange, parts *multipart.Reader, want string) (any, error) {
	part, err := parts.NextRawPart()
	if err != nil {
		return nil, errUpload
	}
	name, isFile := partName(part)
	contentType := strings.ToLower(strings.Join(part.Header.Values("Content-Type"), ","))
	if name != want || isFile || !slices.Contains(textTypes, contentType) || part.Header["Content-Transfer-Encoding"] != nil {
		return nil, errUpload
	}
	text, err := x.ReadAll(part, -1, 0)
	if err != nil {
		return nil, errUpload
	}
	return DecodeJSON(x, text)
}

func countFiles(parts *multipart.Reader) (int, error) {
	for count := range maxFiles + 1 {
		part, err := parts.NextRawPart()
		if errors.Is(err, io.EOF) {
			return count, nil
		}
		if err != nil {
			break
		}
		name, isFile := partName(part)
		if !isFile || isUploadField(name) || slices.ContainsFunc(parameters, func(p string) bool { return strings.EqualFold(p, name) }) {
			break
		}
	}
	return 0, errUpload
}

func isUploadField(name string) bool {
	return strings.EqualFold(name, "operations") || strings.EqualFold(name, "map")
}

// markFiles gives each variable that receives a file a value that is no number, so that no cost depends on it.
func markFiles(batch []any, targets any) error {
	byFile, ok := targets.(schema.Object)
	if !ok {
		return errUpload
	}

	count := 0
	for _, list := range byFile {
		paths, ok := list.([]any)
		count += len(paths)
		if !ok || count > maxFiles {
			return errUpload
		}

		for _, path := range paths {
			text, _ := path.(string)
			match := fileTarget.FindStringSubmatch(text)
			if match == nil {
				return errUpload
			}
			markFile(batch, match[1])
		}
	}

	return nil
}

func markFile(batch []any, variable string) {
	for _, v := range batch {
		o, ok := v.(schema.Object)
		if ok && o["variables"] == nil {
			o["variables"] = schema.Object{}
		}
		if variables, ok := o["variables"].(schema.Object); ok {
			variables[variable] = "file"
		}
	}
}
