package aimcpproxy

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/mcprpc"
)

// resumedSession continues a session that an earlier request opened. The SDK's client cannot: it always starts
// a handshake, and numbers its requests from 1, so that concurrent calls would get each other's results.
type resumedSession struct {
	*client
	serverSession
}

func (c *client) resume(ctx context.Context, kept serverSession) resumedSession {
	c.deadline, _ = ctx.Deadline()
	c.owner = new(sessionOwner)
	c.owner.digest.Store(&kept.Owner)
	return resumedSession{c, kept}
}

// ListTools returns a page of the server's tools.
func (s resumedSession) ListTools(ctx context.Context, params *mcp.ListToolsParams) (*mcp.ListToolsResult, error) {
	result := new(mcp.ListToolsResult)
	return result, s.call(ctx, mcprpc.ListTools, params, result)
}

func (s resumedSession) call(ctx context.Context, method string, params, result any) error {
	id, err := jsonrpc.MakeID(rand.Text())
	if err != nil {
		return err
	}
	if err := s.post(ctx, id, method, params); err != nil {
		if ctx.Err() != nil {
			s.deadline = time.Now().Add(closeTimeout)
			_ = s.post(context.WithoutCancel(ctx), jsonrpc.ID{}, "notifications/cancelled", object{"requestId": id.Raw()})
		}
		return err
	}

	message, _ := jsonrpc.DecodeMessage(s.reply)
	response, ok := message.(*jsonrpc.Response)
	switch {
	case ok && response.Error != nil:
		return response.Error
	case !ok, response.ID != id:
		return fmt.Errorf("%s: HTTP %d without a result", method, s.status)
	}
	return json.Unmarshal(response.Result, result)
}

// isLost reports whether the last call failed because the server does not know the session. Many servers respond with
// 400 instead of 404, so it sends a ping to tell a lost session from a bad call.
func (s resumedSession) isLost(ctx context.Context) bool {
	if s.status != http.StatusNotFound && s.status != http.StatusBadRequest {
		return false
	}
	failed := s.lastResponse
	_ = s.call(ctx, "ping", object{}, new(object))
	lost := s.status == failed.status
	s.lastResponse = failed
	return lost
}

func (s resumedSession) post(ctx context.Context, id jsonrpc.ID, method string, params any) error {
	body, err := jsonrpc.EncodeMessage(&jsonrpc.Request{ID: id, Method: method, Params: json.RawMessage(jsonText(params))})
	if err != nil {
		return err
	}
	return s.send(ctx, http.MethodPost, body)
}

func (s resumedSession) send(ctx context.Context, method string, body []byte) error {
	path, err := s.server.absolutePath("")
	if err != nil {
		return err
	}

	r, err := http.NewRequestWithContext(ctx, method, path, bytes.NewReader(body))
	if err != nil {
		return err
	}

	if body != nil {
		r.Header.Set("Content-Type", mcprpc.JSONType)
	}

	r.Header.Set("Accept", mcprpc.JSONType+", "+eventStreamType)
	r.Header.Set(mcprpc.SessionHeader, s.SessionID)
	r.Header.Set(mcprpc.VersionHeader, s.Revision)

	response, err := s.RoundTrip(r)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
