package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"uuid"
)

const (
	// defaultCallTimeout bounds a call whose context has no deadline.
	defaultCallTimeout = 30 * time.Second
	// replyMargin is the maximum time by which a handler's deadline precedes the caller's. The margin
	// lets a partial result arrive before the caller gives up.
	replyMargin = 500 * time.Millisecond
)

// ErrPeerDown means that the called control plane is down.
var ErrPeerDown = errors.New("the control plane is down or cannot reach the database")

// message is what control planes exchange. Unknown topics and fields are ignored, so that control
// planes of different versions can work together.
type message struct {
	From  string          `json:"from"`
	Topic string          `json:"topic,omitempty"`
	Body  json.RawMessage `json:"body,omitempty"`
	// Call identifies a request, and ReplyTo repeats it in the response.
	Call    string        `json:"call,omitempty"`
	ReplyTo string        `json:"reply_to,omitempty"`
	Timeout time.Duration `json:"timeout,omitempty"`
	Leaving bool          `json:"leaving,omitempty"`
}

// Publish sends body to the subscribers of all other control planes. Delivery is at most once;
// consecutive messages arrive in order.
func (c *Cluster) Publish(ctx context.Context, topic string, body any) error {
	c.mu.Lock()
	alone := len(c.peers)+len(c.members) == 0
	c.mu.Unlock()
	if alone {
		return nil
	}
	return c.sendBody(ctx, "", &message{Topic: topic}, body)
}

// Subscribe registers fn for what others publish. Subscribers run one at a time and must not block.
func Subscribe[T any](c *Cluster, topic string, fn func(from string, body T)) {
	registerHandler(c, topic, func(_ context.Context, m *message, body T) { fn(m.From, body) })
}

// Serve registers fn to respond to calls. Each call runs in its own goroutine.
func Serve[Request, Response any](c *Cluster, topic string, fn func(context.Context, Request) Response) {
	registerHandler(c, topic, func(ctx context.Context, m *message, request Request) {
		c.work.Go(func() {
			timeoutCtx, cancel := context.WithTimeout(ctx, m.Timeout)
			defer cancel()
			response := fn(timeoutCtx, request)
			if err := c.sendBody(ctx, m.From, &message{ReplyTo: m.Call}, response); err != nil {
				c.o.Logger.Warn("could not respond to another control plane", "topic", topic, "error", err)
			}
		})
	})
}

func registerHandler[T any](c *Cluster, topic string, fn func(context.Context, *message, T)) {
	c.handlers[topic] = func(ctx context.Context, m *message) {
		var body T
		if err := json.Unmarshal(m.Body, &body); err != nil {
			c.o.Logger.Warn("dropped a malformed message", "topic", topic, "error", err)
			return
		}
		fn(ctx, m, body)
	}
}

// Call sends a request to one peer and decodes its response. It fails with ErrPeerDown as soon as
// the peer counts as down.
func (c *Cluster) Call(ctx context.Context, to, topic string, request, response any) error {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(defaultCallTimeout)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	timeout := time.Until(deadline)
	m := &message{Topic: topic, Call: uuid.New().String(), Timeout: timeout - min(replyMargin, timeout/4)}
	replies := make(chan *message, 1)

	c.mu.Lock()
	p := c.peers[to]
	c.calls[m.Call] = replies
	c.mu.Unlock()
	defer c.removePendingCall(m.Call)

	if p == nil {
		return ErrPeerDown
	}
	if err := c.sendBody(ctx, to, m, request); err != nil {
		return err
	}

	select {
	case reply := <-replies:
		return json.Unmarshal(reply.Body, response)
	case <-p.down:
		return ErrPeerDown
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Cluster) removePendingCall(id string) chan<- *message {
	c.mu.Lock()
	defer c.mu.Unlock()
	replies := c.calls[id]
	delete(c.calls, id)
	return replies
}

func (c *Cluster) sendBody(ctx context.Context, to string, m *message, body any) (err error) {
	if m.Body, err = json.Marshal(body); err != nil {
		return fmt.Errorf("encode message %s: %w", m.Topic, err)
	}
	return c.send(ctx, to, m)
}

func (c *Cluster) send(ctx context.Context, to string, m *message) error {
	m.From = c.id
	payload, err := c.codec.encode(m)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	return c.o.Backend.Send(ctx, c.id, to, payload)
}

func (c *Cluster) receive(ctx context.Context) {
	timeoutCtx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	deliveries, err := c.o.Backend.Receive(timeoutCtx, c.id)
	if err != nil {
		c.o.Logger.Debug("could not receive messages", "error", err) // checkMembers reports an outage
		return
	}
	for _, d := range deliveries {
		if m, err := c.codec.decode(d.Payload); err != nil {
			c.o.Logger.Warn("dropped an unreadable message", "error", err)
		} else {
			c.dispatch(ctx, m, d.Age)
		}
	}
}

func (c *Cluster) dispatch(ctx context.Context, m *message, age time.Duration) {
	c.dispatchMu.Lock()
	defer c.dispatchMu.Unlock()
	if m.Leaving {
		c.markDown(m.From)
		return
	}
	c.markSeen(m.From, age)
	switch {
	case m.ReplyTo != "":
		if replies := c.removePendingCall(m.ReplyTo); replies != nil {
			replies <- m
		}
	case m.Call != "" && age >= min(m.Timeout, DownAfter):
		// Drop the call: the caller has already given up and reported a failure.
	case c.handlers[m.Topic] != nil:
		c.handlers[m.Topic](ctx, m)
	}
}
