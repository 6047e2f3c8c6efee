package e2e

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/emptypb"
)

const booksProto = `syntax = "proto3";
package books;
import "google/api/annotations.proto";
import "parts/book.proto";
service Books {
  rpc Get(Book) returns (Book) { option (google.api.http) = { get: "/v1/books/{id}" }; }
  rpc Put(Book) returns (Book) { option (google.api.http) = { put: "/v1/books/{id}" body: "*" }; }
  rpc Gone(Book) returns (Book) { option (google.api.http) = { get: "/v1/gone" }; }
}
`

const bookProto = `syntax = "proto3";
package books;
import "google/protobuf/timestamp.proto";
message Book { string id = 1; int64 pages = 2; google.protobuf.Timestamp read = 3; }
`

// startBooksServer writes the .proto files and starts a gRPC server that echoes each message with its page
// count incremented.
func startBooksServer(t *testing.T) (file, address string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"books.proto": booksProto, "parts/book.proto": bookProto} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{ImportPaths: []string{dir}})}
	files, err := compiler.Compile(t.Context(), "parts/book.proto")
	if err != nil {
		t.Fatal(err)
	}

	book := files[0].Messages().ByName("Book")
	handler := func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		m := dynamicpb.NewMessage(book)
		if err := decode(m); err != nil {
			return nil, err
		}
		pages := book.Fields().ByName("pages")
		m.Set(pages, protoreflect.ValueOfInt64(m.Get(pages).Int()+1))
		return m, nil
	}
	gone := func(any, context.Context, func(any) error, grpc.UnaryServerInterceptor) (any, error) {
		return nil, status.Error(codes.NotFound, "no such book")
	}

	s := grpc.NewServer()
	s.RegisterService(&grpc.ServiceDesc{ServiceName: "books.Books", HandlerType: (*any)(nil), Methods: []grpc.MethodDesc{
		{MethodName: "Get", Handler: handler}, {MethodName: "Put", Handler: handler}, {MethodName: "Gone", Handler: gone},
	}}, nil)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve(listener) }()
	t.Cleanup(func() {
		s.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})

	return filepath.Join(dir, "books.proto"), listener.Addr().String()
}

// TestTranscoding checks that HTTP clients reach a gRPC server through grpc-gateway and grpc-web, and
// that a missing .proto file does not affect other routes.
func TestTranscoding(t *testing.T) {
	t.Parallel()
	file, address := startBooksServer(t)
	c := newCluster(t, 1)
	n := c.nodes[0]

	c.must("POST", "/services", form("name", "books", "url", "grpc://"+address), 201)
	for name, config := range map[string]object{
		"rest":   {"name": "grpc-gateway", "config": object{"proto": file}},
		"web":    {"name": "grpc-web", "config": object{"proto": file}},
		"broken": {"name": "grpc-gateway", "config": object{"proto": file + ".missing"}},
	} {
		c.must("POST", "/services/books/routes", object{
			"name":      name,
			"protocols": []string{"http", "https"},
			"paths":     []string{"/"},
			"headers":   object{"x-as": []string{name}},
		}, 201)
		c.must("POST", "/routes/"+name+"/plugins", config, 201)
	}

	rest, web := headers{"X-As", "rest"}, headers{"X-As", "web"}
	n.awaitStatus("/v1/books/7", 500, headers{"X-As", "broken"})
	n.awaitStatus("/v1/books/7", 400, web)
	n.awaitStatus("/v1/books/7", 200, rest)

	for _, test := range []struct {
		method, path string
		body         any
		with         headers
		status       int
		want         string
	}{
		{"GET", "/v1/books/7?pages=9", nil, rest, 200, `{"id":"7","pages":10}`},
		{"PUT", "/v1/books/7", `{"pages":1,"read":"2026-12-21T09:00:00Z"}`, rest, 200, `{"id":"7","pages":2,"read":"2026-12-21T09:00:00"}`},
		{"PUT", "/v1/books/7", `{"pages":"x"}`, rest, 400, "failed to encode payload"},
		{"GET", "/v1/gone", nil, rest, 404, ""},
		{"GET", "/v1/nowhere", nil, rest, 400, `failed to transcode .proto file Unknown path "/v1/nowhere"`},
		{"POST", "/books.Books/Get", `{"id":"7"}`, web, 200, `{"id":"7","pages":1}`},
		{"OPTIONS", "/books.Books/Get", nil, web, 200, "OK"},
	} {
		r := n.must(test.method, test.path, test.body, test.status, test.with)
		if string(r.body) != test.want {
			t.Errorf("%s %s: got %s, want %s", test.method, test.path, r.body, test.want)
		}
	}
	if r := n.must("GET", "/v1/books/7", nil, 500, headers{"X-As", "broken"}); r.text("message") != "An unexpected error occurred" {
		t.Errorf("without a file: %s", r.body)
	}

	// gRPC-Web, as a browser sends it over HTTP/1.1 and over HTTP/2.
	const page = "\x00\x00\x00\x00\x02\x10\x01"
	request := make([]byte, 5) // a message without fields
	trailer := func(status, message string) string {
		s := "grpc-status:" + status + "\r\ngrpc-message:" + message + "\r\n"
		return "\x80\x00\x00\x00" + string(rune(len(s))) + s
	}
	text := base64.StdEncoding.EncodeToString

	h2 := &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	for base, client := range map[string]*http.Client{n.base: httpClient, "https://" + n.tls: h2} {
		for _, test := range []struct {
			path, contentType string
			body              []byte
			want              string
		}{
			{"Get", "application/grpc-web+proto", request, page + trailer("0", "")},
			{"Get", "application/grpc-web-text", []byte(text(request)), text([]byte(page)) + text([]byte(trailer("0", "")))},
			{"Gone", "application/grpc-web", request, trailer("5", "no such book")},
		} {
			r, err := http.NewRequestWithContext(t.Context(), "POST", base+"/books.Books/"+test.path, bytes.NewReader(test.body))
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("Content-Type", test.contentType)
			r.Header.Set("X-As", "web")

			reply, err := client.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(reply.Body)
			_ = reply.Body.Close()
			if err != nil || string(body) != test.want || reply.StatusCode != 200 || reply.Header.Get("Content-Type") != test.contentType {
				t.Errorf("%s %s %s: %d %v %v\n%q, want\n%q", reply.Proto, test.path, test.contentType, reply.StatusCode, reply.Header, err, body, test.want)
			}
		}
	}
	h2.CloseIdleConnections()

	// A native gRPC client sees a failed call immediately, even when a plugin inspects bodies.
	c.must("POST", "/services/books/routes", object{
		"name":      "native",
		"protocols": []string{"grpc", "grpcs"},
		"paths":     []string{"/books."},
		"headers":   object{"x-as": []string{"native"}},
	}, 201)
	c.must("POST", "/routes/native/plugins", object{"name": "zipkin", "config": object{"http_endpoint": newCollector(t).url}}, 201)

	cc, err := grpc.NewClient(n.tls, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cc.Close() }()

	ctx := metadata.AppendToOutgoingContext(t.Context(), "x-as", "native")
	eventually(t, waitTimeout, func() error {
		if err := cc.Invoke(ctx, "/books.Books/Gone", new(emptypb.Empty), new(emptypb.Empty)); status.Code(err) != codes.NotFound ||
			status.Convert(err).Message() != "no such book" {
			return fmt.Errorf("the call ends with %w", err)
		}
		return cc.Invoke(ctx, "/books.Books/Get", new(emptypb.Empty), new(emptypb.Empty))
	}, n.program)
	n.awaitOutput("proto file cannot be used")
}
