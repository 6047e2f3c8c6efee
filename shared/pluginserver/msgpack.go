package pluginserver

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"

	"github.com/tinylib/msgp/msgp"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// msgpackProtocol is MsgPack:1, which plugins in Python and JavaScript speak: MessagePack-RPC, in
// which each function that a plugin calls is the answer to our last call, and its result the next
// call.
type msgpackProtocol struct {
	// forgets tells that the server ends an event by itself when the plugin answers the client.
	forgets atomic.Bool
}

// Kinds of messages.
const (
	isCall = iota
	isAnswer
	isNotice
)

// refusal is an error that the server answers with.
type refusal struct{ message string }

func (r *refusal) Error() string { return "plugin server error: " + r.message }

func (*msgpackProtocol) start(c *conn, plugin string, config []byte) (int64, error) {
	answer, err := c.call("plugin.StartInstance", map[string]any{"Name": plugin, "Config": string(config)})
	if err != nil {
		return 0, err
	}
	id, ok := answer["Id"].(float64)
	if !ok {
		return 0, errors.New("the plugin server started an instance without an Id")
	}
	return int64(id), nil
}

func (*msgpackProtocol) close(c *conn, id int64) error {
	_, err := c.call("plugin.CloseInstance", float64(id))
	return err
}

// done is what the server answers when the phase is over.
const done = "ret"

func (p *msgpackProtocol) event(c *conn, id int64, phase string, ask asker) (rest func() error, err error) {
	answer, err := c.call("plugin.HandleEvent", map[string]any{"InstanceId": float64(id), "EventName": phase})
	if r, ok := errors.AsType[*refusal](err); ok && strings.Contains(strings.ToLower(r.message), "no plugin instance") || hungUp(err) {
		return nil, errForgotten
	}
	if errors.Is(err, pdk.ErrClientGone) {
		return func() error { return p.abandon(c, nil) }, err
	}
	if err != nil {
		return nil, err
	}
	event := answer["EventId"]
	for first := true; ; first = false {
		if answer["Data"] == done {
			return nil, nil
		}
		asked, _ := answer["Data"].(map[string]any)
		name, _ := asked["Method"].(string)
		args, _ := asked["Args"].([]any)
		if name == "" {
			return nil, errors.New("invalid response from the plugin server")
		}
		results, ended, err := ask(name, args)
		switch {
		case err != nil:
			// The plugin is told, so that it does not wait for ever.
			return func() error { return p.dismiss(c, event, err.Error()) }, err
		case ended && (first || !p.forgets.Load()):
			return func() error { return p.dismiss(c, event, "the response has already been sent") }, nil
		case ended:
			return nil, nil
		}
		var result any
		if len(results) > 0 {
			result = results[0]
		}
		answer, err = c.call(stepFor(name), map[string]any{"EventId": event, "Data": shape(name, result)})
		if errors.Is(err, pdk.ErrClientGone) {
			return func() error { return p.abandon(c, event) }, err
		}
		if errors.Is(err, errTooLong) || errors.Is(err, errTooMuch) { // it waits for a result, too
			return func() error { return p.dismiss(c, event, err.Error()) }, err
		}
		if err != nil {
			return nil, err
		}
	}
}

// abandon is dismiss while the server has not answered our last call. event is nil when that was
// the first one.
func (p *msgpackProtocol) abandon(c *conn, event any) error {
	if err := c.patience(); err != nil {
		return err
	}
	answer, err := c.result("the last call")
	if err != nil || answer["Data"] == done {
		return err
	}
	if event == nil {
		event = answer["EventId"]
	}
	return p.dismiss(c, event, pdk.ErrClientGone.Error())
}

// dismiss lets a plugin end whose request has its answer: what it still calls fails.
func (p *msgpackProtocol) dismiss(c *conn, event any, why string) error {
	for range 100 {
		answer, err := c.call("plugin.StepError", map[string]any{"EventId": event, "Data": why})
		if _, ok := errors.AsType[*refusal](err); ok {
			p.forgets.Store(true)
			return nil
		}
		if err != nil || answer["Data"] == done {
			return err
		}
	}
	return errors.New("the plugin continued after the response was sent")
}

// stepFor is the call that brings a result: some kinds have calls of their own.
func stepFor(function string) string {
	switch function {
	case "kong.client.get_credential", "kong.client.authenticate":
		return "plugin.StepCredential"
	case "kong.client.load_consumer", "kong.client.get_consumer":
		return "plugin.StepConsumer"
	case "kong.node.get_memory_stats":
		return "plugin.StepMemoryStats"
	case "kong.router.get_route":
		return "plugin.StepRoute"
	case "kong.router.get_service":
		return "plugin.StepService"
	case "kong.request.get_query", "kong.request.get_headers", "kong.response.get_headers", "kong.service.response.get_headers":
		return "plugin.StepMultiMap"
	}
	return "plugin.Step"
}

// shape gives a result the form that plugins get: headers and arguments are lists, bodies bytes.
func shape(function string, v any) any {
	switch stepFor(function) {
	case "plugin.StepMultiMap":
		m, _ := v.(map[string]any)
		out := make(map[string]any, len(m))
		for key, e := range m {
			switch e := e.(type) {
			case bool:
				out[key] = []any{}
			case string:
				out[key] = []any{e}
			default:
				out[key] = e
			}
		}
		return out
	case "plugin.Step":
		if s, ok := v.(string); ok && strings.HasSuffix(function, ".get_raw_body") {
			return []byte(s)
		}
	}
	return v
}

// call makes a call with one argument and returns the object that answers it.
func (c *conn) call(method string, argument any) (map[string]any, error) {
	if c.packed == nil {
		c.packed = msgp.NewReader(c.Conn)
		c.packed.SetMaxRecursionDepth(2 * maxNesting)
	}
	c.sequence++
	c.out = msgp.AppendArrayHeader(c.out[:0], 4)
	c.out = msgp.AppendInt(c.out, isCall)
	c.out = msgp.AppendInt64(c.out, c.sequence)
	c.out = msgp.AppendString(c.out, method)
	c.out = appendPacked(msgp.AppendArrayHeader(c.out, 1), argument, 0)
	if err := c.send(); err != nil {
		return nil, err
	}
	return c.result(method)
}

// result returns the object that answers the last call.
func (c *conn) result(method string) (map[string]any, error) {
	for {
		v, err := c.read()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", method, msgp.Cause(err))
		}
		message, _ := plain(v).([]any)
		switch {
		case len(message) >= 2 && message[0] == float64(isNotice):
		case len(message) != 4 || message[0] != float64(isAnswer) || message[1] != float64(c.sequence):
			return nil, errors.New("the plugin server's response does not match the call")
		case message[2] != nil:
			return nil, &refusal{fmt.Sprint(message[2])}
		default:
			answer, _ := message[3].(map[string]any)
			return answer, nil
		}
	}
}

// read reads a message. It is there whole before anything is made of it: lists take memory by the
// length that they say.
func (c *conn) read() (any, error) {
	if err := c.await(c.packed.R.Peek); err != nil {
		return nil, err
	}
	var whole pack
	if _, err := c.packed.CopyNext(&whole); err != nil {
		return nil, err //nolint:wrapcheck // call does it
	}
	if err := c.take(len(whole)); err != nil {
		return nil, err
	}
	v, _, err := msgp.ReadIntfBytes(whole)
	return v, err //nolint:wrapcheck // as above
}

// pack is what a server sends at once.
type pack []byte

// Write follows io.Writer.
func (k *pack) Write(p []byte) (int, error) {
	if len(*k)+len(p) > maxMessage {
		return 0, fmt.Errorf("a message of more than %d bytes is too long", maxMessage)
	}
	*k = append(*k, p...)
	return len(p), nil
}

// plain brings what was read into the form of arguments, see ops.Caller.
func plain(v any) any {
	switch v := v.(type) {
	case int64:
		if -1<<53 < v && v < 1<<53 { // a float64 would round larger ones
			return float64(v)
		}
	case uint64:
		if v < 1<<53 {
			return float64(v)
		}
	case float32:
		return float64(v)
	case []byte:
		return string(v)
	case []any:
		for i := range v {
			v[i] = plain(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = plain(v[key])
		}
	}
	return v
}

func appendPacked(b []byte, v any, depth int) []byte {
	const envelope = 4 // levels of the RPC message around a result
	if depth > maxNesting+envelope {
		return msgp.AppendNil(b)
	}
	switch v := v.(type) {
	case bool:
		return msgp.AppendBool(b, v)
	case int64:
		return msgp.AppendInt64(b, v)
	case uint64:
		return msgp.AppendUint64(b, v)
	case float64:
		if v == math.Trunc(v) && math.Abs(v) < 1<<53 {
			return msgp.AppendInt64(b, int64(v))
		}
		return msgp.AppendFloat64(b, v)
	case string:
		return msgp.AppendString(b, strings.ToValidUTF8(v, "\uFFFD"))
	case []byte:
		return msgp.AppendBytes(b, v)
	case []any:
		b = msgp.AppendArrayHeader(b, uint32(len(v))) //nolint:gosec // bodies are bounded
		for _, e := range v {
			b = appendPacked(b, e, depth+1)
		}
		return b
	case map[string]any:
		b = msgp.AppendMapHeader(b, uint32(len(v))) //nolint:gosec // as above
		for key, e := range v {
			b = appendPacked(appendPacked(b, key, depth), e, depth+1)
		}
		return b
	case map[any]any:
		b = msgp.AppendMapHeader(b, uint32(len(v))) //nolint:gosec // as above
		for key, e := range v {
			b = appendPacked(appendPacked(b, key, depth), e, depth+1)
		}
		return b
	}
	return msgp.AppendNil(b)
}
