package proxy_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// serveEventTool serves the tool "job" at /api, and "private" for alice only.
func (g *gateway) serveEventTool(url string) {
	const job = `"description":"d","path":"job","events":true,"answer_path":"answers"`
	g.serve(g.put("services", 1, `"url":%q,"retries":0`, url), g.put("routes", 1, `"paths":["/api"],"service":1`),
		g.put("plugins", 1, `"name":"ai-mcp-proxy","route":1,"config":{"mode":"conversion-listener","logging":{"log_statistics":true},
			"tools":[{"name":"job",%s},{"name":"private",%[1]s,"acl":{"allow":["alice"]}}]}`, job))
}

func sendEvents(w http.ResponseWriter, text string) {
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = io.WriteString(w, text)
	_ = http.NewResponseController(w).Flush()
}

// askingAPI asks the user two questions. Its result is their actions, or the codes of their errors.
func askingAPI(t *testing.T) string {
	t.Helper()
	var waiting sync.Map
	return testServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/answers" {
			var a struct {
				ID     string
				Result struct{ Action string }
				Error  struct{ Code json.Number }
			}
			_ = json.NewDecoder(r.Body).Decode(&a)
			answers, _ := waiting.Load(a.ID)
			answers.(chan string) <- a.Result.Action + string(a.Error.Code)
			return
		}

		result := ""
		for _, action := range []string{"decline", "cancel"} {
			id := rand.Text() + "&tool=private"
			answers := make(chan string, 1)
			waiting.Store(id, answers)
			sendEvents(w, fmt.Sprintf("event: elicitation\nid: %s\ndata: {\"message\":%q,\ndata: \"requestedSchema\":{\"type\":\"object\"}}\n\n", id, action))
			select {
			case a := <-answers:
				result += a + ";"
			case <-r.Context().Done():
				return
			}
		}

		sendEvents(w, "event: result\ndata: "+result+"\n\n")
	})
}

// alternatingTransport sends each request to the next node.
type alternatingTransport struct {
	http.Transport
	nodes []*gateway
	sent  atomic.Int32
}

func (a *alternatingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Host = a.nodes[int(a.sent.Add(1))%len(a.nodes)].address
	return a.Transport.RoundTrip(r)
}

func TestMCPQuestionIsAnsweredAtAnyNode(t *testing.T) {
	t.Parallel()
	api := askingAPI(t)
	nodes := &alternatingTransport{nodes: []*gateway{newGateway(t, nil), newGateway(t, nil)}}
	defer nodes.CloseIdleConnections()
	for _, g := range nodes.nodes {
		g.serveEventTool(api)
	}

	answering := &mcp.ClientOptions{ElicitationHandler: func(_ context.Context, r *mcp.ElicitRequest) (*mcp.ElicitResult, error) {
		return &mcp.ElicitResult{Action: r.Params.Message}, nil
	}}
	for _, c := range []struct {
		revision string
		options  *mcp.ClientOptions
		want     string
	}{
		{"2025-11-25", answering, "decline;cancel;"},
		{"2026-07-28", answering, "decline;cancel;"},
		{"2025-11-25", nil, "-32602;-32602;"},
		{"2026-07-28", nil, "-32601;-32601;"},
	} {
		transport := &mcp.StreamableClientTransport{Endpoint: "http://localhost/api", HTTPClient: &http.Client{Transport: nodes}}
		session, err := mcp.NewClient(&mcp.Implementation{Name: "test"}, c.options).
			Connect(t.Context(), transport, &mcp.ClientSessionOptions{ProtocolVersion: c.revision})
		if err != nil {
			t.Fatal(err)
		}

		result, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: "job"})
		if got, _ := json.Marshal(result); !strings.Contains(string(got), `"text":"`+c.want+`"`) {
			t.Errorf("%s: got %s, %v, want the text %s", c.revision, got, err, c.want)
		}
		_ = session.Close()
	}
}

func TestMCPEvents(t *testing.T) {
	t.Parallel()
	const (
		listens   = "Accept: application/json, text/event-stream\r\n"
		stateless = listens + "Mcp-Protocol-Version: 2026-07-28\r\nMcp-Method: tools/call\r\nMcp-Name: job\r\n"
		newMeta   = `"io.modelcontextprotocol/protocolVersion":"2026-07-28","io.modelcontextprotocol/clientCapabilities":{}`
		progress  = "event: progress\ndata: {\"progress\":1,\"total\":null}\n\n"
		logs      = "event: log\ndata: {\"level\":\"info\",\"data\":1}\n\nevent: log\ndata: {\"level\":\"error\",\"data\":2}\n\n"
		result    = "event: result\r\ndata: a\r\ndata:  b\r\n\r\n"
		text      = `"text":"a\n b"`
	)
	call := func(meta string) string {
		return `"id":7,"method":"tools/call","params":{"name":"job","_meta":{` + meta + `}}`
	}

	for name, c := range map[string]struct {
		header, message, events string
		hangs                   bool
		want                    []string // part of each message
	}{
		"all": {
			listens, call(`"progressToken":9007199254740993`), progress + logs + result, false,
			[]string{`9007199254740993,"progress":1}`, "info", "error", text},
		},
		"no token":      {listens, call(""), progress + result, false, []string{text}},
		"JSON only":     {"", call(`"progressToken":1`), progress + logs + result, false, []string{text}},
		"level":         {stateless, call(newMeta + `,"io.modelcontextprotocol/logLevel":"warning"`), logs + result, false, []string{"error", "serverInfo"}},
		"no level":      {stateless, call(newMeta), logs + result, false, []string{text}},
		"set level":     {listens, `"id":7,"method":"logging/setLevel","params":{"level":"error"}`, "", false, []string{"the level is not kept"}},
		"bad level":     {stateless, call(newMeta + `,"io.modelcontextprotocol/logLevel":"warn"`), result, false, []string{"-32602"}},
		"null token":    {listens, call(`"progressToken":null`), progress + result, false, []string{text}},
		"heartbeats":    {listens, call(""), ": a\n\nevent: ping\ndata: b\n\n" + result, false, []string{":", ":", text}},
		"bad answer":    {listens, `"id":"id=1&tool=job","result":"no"`, "", false, []string{"-32602"}},
		"error":         {listens, call(""), "event: error\ndata: sold out\n\n", false, []string{`"sold out"}],"isError":true`}},
		"cut off":       {listens, call(""), logs + "event: result\ndata: hal", false, []string{"info", "error", "without a result"}},
		"hung":          {listens, call(""), logs, true, []string{"info", "error", "server.timeout"}},
		"left open":     {listens, call(""), result, true, []string{text}},
		"unknown":       {listens, call(""), "data: x\n\n" + result, false, []string{"unknown type"}},
		"not JSON":      {listens, call(""), "event: log\ndata: {\n\n", false, []string{"must be a JSON object"}},
		"no ID":         {listens, call(""), "event: sampling\ndata: {}\n\n", false, []string{"expected an id"}},
		"denied answer": {listens, `"id":"id=1&tool=private","result":{}`, "", false, []string{`"code":403`}},
		"stray answer":  {listens, `"id":1,"result":{}`, "", false, []string{"not that of a tool's question"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGateway(t, nil)
				g.serveEventTool(testServer(t, func(w http.ResponseWriter, r *http.Request) {
					sendEvents(w, c.events)
					if c.hangs {
						<-r.Context().Done()
					}
				}))

				body := `{"jsonrpc":"2.0",` + c.message + "}"
				r := g.do(fmt.Sprintf("POST /api HTTP/1.1\r\nHost: a\r\n%sContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
					c.header, len(body), body))
				if !slices.EqualFunc(strings.Split(strings.TrimSpace(r.body), "\n\n"), c.want, strings.Contains) {
					t.Errorf("got %s, want messages with %q", r.body, c.want)
				}
			})
		})
	}
}

func TestMCPRevokedCallGetsAnError(t *testing.T) {
	t.Parallel()
	for _, passthrough := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := newGateway(t, nil)
			g.serveEventTool(testServer(t, func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				sendEvents(w, ":\n\n")
				synctest.Wait()
				g.apply(g.parseEntities([]string{`keyauth_credentials 11 "consumer":@11,"key":"new"`})...)
				<-r.Context().Done()
			}))
			g.apply(g.parseEntities([]string{`consumers 11 "username":"a"`, `keyauth_credentials 11 "consumer":@11,"key":"old"`})...)
			g.apply(g.put("routes", 2, `"paths":["/api/job"],"service":1`), g.put("plugins", 2, `"name":"key-auth","route":1`))
			if passthrough {
				g.apply(g.put("plugins", 1, `"name":"ai-mcp-proxy","route":1,"config":{"mode":"passthrough-listener"}`))
			}
			g.wantMCP("/api", "old\r\nAccept: text/event-stream", "tools/call", "job", 200, `"id":7,"error":{"code":401`)
		})
	}
}

func TestMCPQuestionOutlastsTheDefaultTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGateway(t, nil)
		g.serveEventTool(testServer(t, func(w http.ResponseWriter, _ *http.Request) {
			sendEvents(w, "event: elicitation\nid: 1\ndata: {}\n\n")
			time.Sleep(15 * time.Second)
			sendEvents(w, "event: result\ndata: done\n\n")
		}))
		g.wantMCP("/api", "k\r\nAccept: text/event-stream", "tools/call", "job", 200, `"text":"done"`)
	})
}
