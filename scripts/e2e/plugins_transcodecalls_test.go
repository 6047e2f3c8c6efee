package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

const noteMessages = `syntax = "proto3";
package notes;
import "google/protobuf/field_mask.proto";
import "google/protobuf/struct.proto";
message Note { string note_id = 1; string text = 2; google.protobuf.Struct extra = 3; }
message Request {
  string id = 1; int32 page_size = 2; bool dry_run = 3; Note the_note = 4; google.protobuf.FieldMask update_mask = 5;
  map<string, string> labels = 6; repeated Note notes = 7; repeated string tags = 8; string steps = 9;
}
`

// noteService has what Kong accepts and protoc does not.
const noteService = `service Notes {
  option (docs.audience) = "public";
  rpc Find(Request) returns (Request) {
    option (google.api.http) = {
      get: "/notes/{id}"
      additional_bindings { get: "/old/{id=**}" }
      post: "/notes"
      body: "*"
    }
  }
  rpc Edit(Request) returns (Request) { option (google.api.http) = { patch: "/notes/{the_note.note_id}" body: "the_note" } }
  rpc Put(Request) returns (Request) { option (google.api.http) = { put: "/notes/{the_note.note_id}" body: "*" } }
  rpc Watch(Request) returns (stream Request) { option (google.api.http) = { get: "/watch" } }
}
`

// notesFixture is a gateway in front of a grpc-go server.
type notesFixture struct {
	*cluster
	request protoreflect.MessageDescriptor
	// received has the last request.
	received chan proto.Message
}

// handle does the words in the request's steps: header, send, hang, or a status code. Without any, it echoes the request.
func (f *notesFixture) handle(_ any, stream grpc.ServerStream) error {
	m := dynamicpb.NewMessage(f.request)
	if err := stream.RecvMsg(m); err != nil {
		return err
	}
	steps := m.Get(f.request.Fields().ByName("steps")).String()
	if steps == "" {
		f.received <- m
		return stream.SendMsg(m)
	}

	for step := range strings.SplitSeq(steps, ",") {
		var err error
		switch step {
		case "header":
			err = stream.SendHeader(metadata.Pairs("x-served-by", "notes"))
		case "send":
			err = stream.SendMsg(m)
		case "hang":
			<-stream.Context().Done()
		default:
			code, _ := strconv.Atoi(step)
			err = status.Error(codes.Code(code), "no luck")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func newNotesFixture(t *testing.T) *notesFixture {
	t.Helper()
	source := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{"notes.proto": noteMessages})}
	files, err := (&protocompile.Compiler{Resolver: protocompile.WithStandardImports(source)}).Compile(t.Context(), "notes.proto")
	if err != nil {
		t.Fatal(err)
	}
	f := &notesFixture{cluster: newCluster(t, 1), request: files[0].Messages().ByName("Request"), received: make(chan proto.Message, 1)}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(f.handle))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)

	config := object{"proto": writeProtoFile(t, noteMessages+noteService)}
	route := func(path, plugin string) {
		id := f.must("POST", "/services/notes/routes", object{"protocols": []string{"http", "https"}, "paths": []string{path}}, 201).text("id")
		f.must("POST", "/routes/"+id+"/plugins", object{"name": plugin, "config": config}, 201)
	}
	f.must("POST", "/services", form("name", "notes", "url", "grpc://"+listener.Addr().String()), 201)
	route("/notes.Notes/", "grpc-web")
	route("/", "grpc-gateway")
	f.nodes[0].awaitStatus("/nowhere", 400)
	return f
}

func writeProtoFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notes.proto")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// The server gets each field that a client has given, or the client gets 400 with the field's name.
func TestTranscodedInputIsObeyedOrRefused(t *testing.T) {
	t.Parallel()
	f := newNotesFixture(t)
	n := f.nodes[0]

	for _, test := range []struct{ method, path, body, want string }{
		{"GET", "/notes/7?pageSize=5&dry_run=False&unknown=1", "", `{"id":"7","pageSize":5}`},
		{"GET", "/old/a/b?dryRun=True&theNote.noteId=1&the_note.text=x", "", `{"id":"a/b","dryRun":true,"theNote":{"noteId":"1","text":"x"}}`},
		{"GET", "/old/a?labels.a=1&labels%5Bb.c%5D=2&tags=x&tags%5B%5D=y", "", `{"id":"a","labels":{"a":"1","b.c":"2"},"tags":["x","y"]}`},
		{"GET", "/old/a?page_size=2&pageSize=9&dryRun=&tags%5B0%5D=x&tags%5B1%5D=y", "", `{"id":"a","pageSize":2,"tags":["x","y"]}`},
		{"GET", "/old/a?theNote.extra.k=v", "", `{"id":"a","theNote":{"extra":{"k":"v"}}}`},
		{"POST", "/notes?id=1", `{"pageSize":5,"theNote":{"extra":{"a":[1,null]}}}`, `{"pageSize":5,"theNote":{"extra":{"a":[1,null]}}}`},
		{"POST", "/notes", `{"the_note":{"extra":{"fields":{"a":{"number_value":1}}}}}`, `{"theNote":{"extra":{"a":1}}}`},
		{"POST", "/notes.Notes/Find", `{"pageSize":5,"the_note":{"extra":{"a":1}}}`, `{"theNote":{"extra":{"a":1}}}`},
		{"PATCH", "/notes/7?dry_run=true&updateMask=noteId", `{"text":"x"}`, `{"dryRun":true,"updateMask":"noteId","theNote":{"noteId":"7","text":"x"}}`},
		{"PATCH", "/notes/7?theNote.text=query", `{"noteId":"8"}`, `{"theNote":{"noteId":"7"}}`},
		{"PUT", "/notes/7", `{"theNote":{"noteId":"8","text":"x"}}`, `{"theNote":{"noteId":"7","text":"x"}}`},
	} {
		n.must(test.method, test.path, test.body, 200)
		want := dynamicpb.NewMessage(f.request)
		if err := protojson.Unmarshal([]byte(test.want), want); err != nil {
			t.Fatal(err)
		}
		if got := <-f.received; !proto.Equal(got, want) {
			t.Errorf("%s %s %s: the server gets %v, want %v", test.method, test.path, test.body, got, want)
		}
	}

	for _, test := range []struct{ method, path, body, field string }{
		{"GET", "/notes/7?dryRun=perhaps", "", "dry_run"},
		{"GET", "/notes/7?notes.text=x", "", "notes"},
		{"POST", "/notes", `{"pageSize":"x"}`, "page_size"},
		{"PATCH", "/notes/7", `[{"text":"x"}]`, "the_note"},
	} {
		r := n.must(test.method, test.path, test.body, 400)
		if got := r.header.Get("grpc-message"); !strings.HasPrefix(got, test.field+": ") || string(r.body) != "failed to encode payload" {
			t.Errorf("%s %s %s: got %q and %s, want the field %s", test.method, test.path, test.body, got, r.body, test.field)
		}
	}
}

// A validator that was written for the names of the .proto file must not be bypassed by their JSON names.
func TestJSONNamesDoNotBypassAValidator(t *testing.T) {
	t.Parallel()
	f := newNotesFixture(t)
	n := f.nodes[0]
	f.must("POST", "/services/notes/plugins", object{"name": "request-validator", "config": object{
		"version":       "draft4",
		"optional_body": true,
		"body_schema":   `{"properties":{"the_note":{"properties":{"note_id":{"maxLength":1}}},"update_mask":{"properties":{"paths":{}}},"updateMask":{}}}`,
		"parameter_schema": []object{
			{"in": "query", "name": "page_size", "required": false, "style": "form", "explode": true, "schema": `{"type":"integer","maximum":9}`},
		},
	}}, 201)
	n.awaitStatus("/notes/7?page_size=10&steps=send", 400)

	for _, test := range []struct {
		method, path, body string
		want               int
	}{
		{"GET", "/notes/7?pageSize=10", "", 400},
		{"POST", "/notes", `{"theNote":{"note_id":"long"}}`, 400},
		{"POST", "/notes", `{"the_note":{"noteId":"long"}}`, 400},
		{"PATCH", "/notes/7", `{"noteId":"long"}`, 400},
		{"GET", "/notes/7?the_note%5Bnote_id%5D=long", "", 400},
		{"POST", "/notes", `{"update_mask":"text"}`, 400},
		{"GET", "/notes/7?page_size=9&dryRun=true", "", 200},
		{"POST", "/notes", `{"updateMask":{"paths":["text"]}}`, 200},
	} {
		n.must(test.method, test.path, test.body, test.want)
		if test.want == 200 {
			<-f.received
		}
	}
}

// A unary call that fails gets the same response whatever the server has sent before, and a stream begins at once.
func TestTranscodedFailuresAreNoSuccess(t *testing.T) {
	t.Parallel()
	f := newNotesFixture(t)
	n := f.nodes[0]

	h2 := &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	defer h2.CloseIdleConnections()
	for base, client := range map[string]*http.Client{n.base: httpClient, "https://" + n.tls: h2} {
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		call := func(method, path, body string) *http.Response {
			request, err := http.NewRequestWithContext(ctx, method, base+path, strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			request.Header.Set("Content-Type", "application/json")
			r, err := client.Do(request)
			if err != nil {
				t.Fatalf("%s %s: %v", path, body, err)
			}
			t.Cleanup(func() { _ = r.Body.Close() })
			return r
		}

		for _, path := range []string{"/notes", "/notes.Notes/Find"} {
			for _, before := range []string{"", "header,", "header,send,"} {
				for code, want := range map[int]int{3: 400, 5: 404, 7: 403, 13: 500, 14: 503, 16: 401} {
					r := call("POST", path, fmt.Sprintf(`{"steps":"%s%d"}`, before, code))
					body, err := io.ReadAll(r.Body)
					hasStatus := r.Header.Get("grpc-status") == strconv.Itoa(code) && r.Header.Get("grpc-message") == "no luck"
					if r.StatusCode != want || !hasStatus || len(body) > 0 || err != nil {
						t.Errorf("%s %s %s%d: got %d %v %q %v, want %d", r.Proto, path, before, code, r.StatusCode, r.Header, body, err, want)
					}
				}
			}
		}

		// The second is a stream that the file declares as unary.
		for _, path := range []string{"/watch?steps=header,hang", "/notes/1?steps=header,send,send,hang", "/notes/1?steps=header,send"} {
			if r := call("GET", path, ""); r.StatusCode != 200 || r.Header.Get("x-served-by") != "notes" {
				t.Errorf("%s %s: got %d %v", r.Proto, path, r.StatusCode, r.Header)
			}
		}
		for path, want := range map[string]string{"/watch?steps=send,send,5": "2 5", "/notes/1?steps=send,send,send": "3 0", "/notes/1?steps=send": "1 0"} {
			r := call("GET", path, "")
			body, err := io.ReadAll(r.Body)
			if got := fmt.Sprint(strings.Count(string(body), `"steps"`), " ", r.Trailer.Get("grpc-status")); got != want || err != nil {
				t.Errorf("%s %s: got messages and status %s, %v; want %s", r.Proto, path, got, err, want)
			}
			showsFailure := strings.HasSuffix(string(body), `{"error":{"code":5,"message":"no luck"}}`)
			if showsFailure != (r.Trailer.Get("grpc-status") == "5") {
				t.Errorf("%s %s: got the body %s with the trailers %v", r.Proto, path, body, r.Trailer)
			}
		}
	}

	// A client that gives up is no failure of the service.
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout/20)
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, "GET", n.base+"/notes/left?steps=header,hang", nil)
	if r, err := httpClient.Do(request); err == nil {
		_ = r.Body.Close()
		t.Errorf("a call without a message or status has the status %d", r.StatusCode)
	}
	eventually(t, waitTimeout, func() error {
		if out := f.cli().must("requests", "--status", "499"); !strings.Contains(out, "/notes/left") || !strings.Contains(out, "disconnected") {
			return fmt.Errorf("the request is not listed as a disconnect:\n%s", out)
		}
		return nil
	})

	if out := f.cli().must("requests", "--status", "403"); !strings.Contains(out, "the upstream ended with gRPC status 7") {
		t.Errorf("the failures are not attributed to the upstream:\n%s", out)
	}

	f.must("PATCH", "/services/notes", object{"read_timeout": 200}, 200)
	eventually(t, waitTimeout, func() error { return n.try("GET", "/notes/1?steps=header,hang", nil).checkStatus(504) })
}

// An unusable file is a problem wherever it can be seen, and a control plane does not miss the data planes' files.
func TestUnusableProtoFilesAreProblems(t *testing.T) {
	t.Parallel()
	absent := filepath.Join(t.TempDir(), "absent.proto")
	noRules := writeProtoFile(t, noteMessages+"service S { rpc Do(Note) returns (Note); }")

	for _, test := range []struct{ binary, plugin, path, want string }{
		{"sluice", "grpc-gateway", writeProtoFile(t, noteMessages+noteService), ""},
		{"sluice", "grpc-gateway", writeProtoFile(t, "message {"), "notes.proto:1:9: syntax error"},
		{"sluice", "grpc-gateway", noRules, "no method has a google.api.http option"},
		{"sluice", "grpc-web", noRules, ""},
		{"sluice", "grpc-web", absent, "does not exist"},
		{"sluice-controlplane", "grpc-web", writeProtoFile(t, noteMessages), "it has no methods"},
		{"sluice-controlplane", "grpc-gateway", absent, ""},
	} {
		document := filepath.Join(t.TempDir(), "kong.yml")
		text := fmt.Sprintf("_format_version: '3.0'\nplugins: [{name: %s, config: {proto: %q}}]", test.plugin, test.path)
		if err := os.WriteFile(document, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{{"check", "--database=off", "--declarative_config=" + document}, {"migrate", "--dry-run", "--from", document}} {
			out := binaryCLI(t, test.binary).must(args...)
			if strings.Contains(out, "is unusable") != (test.want != "") || !strings.Contains(out, test.want) {
				t.Errorf("%s %s with %s: want %q, got:\n%s", test.binary, args[0], test.path, test.want, out)
			}
		}
	}

	c := newCluster(t, 1)
	c.must("POST", "/plugins", object{"name": "grpc-gateway", "config": object{"proto": absent}}, 201)
	c.awaitStatusText(absent + ": the file is missing or unusable on a data plane")

	n := c.nodes[0]
	eventually(t, waitTimeout, func() error {
		if out, _ := n.cli(n.args...).run("check"); !strings.Contains(out, "a plugin's file is unusable") {
			return fmt.Errorf("check on the data plane prints:\n%s", out)
		}
		return nil
	})

	if err := os.WriteFile(absent, []byte(noteMessages+noteService), 0o600); err != nil {
		t.Fatal(err)
	}
	eventually(t, 2*waitTimeout, func() error {
		if out := c.cli().must("status"); strings.Contains(out, "missing or unusable") {
			return fmt.Errorf("the repaired file is still a problem:\n%s", out)
		}
		return nil
	})
}
